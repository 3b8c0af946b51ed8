package apply

// RememberUsers has shards remember the highest keys of n users.
func RememberUsers(m *Machine, n int) {
	for _, s := range m.all() {
		s.maxKeys.known.Resize(n)
	}
}
