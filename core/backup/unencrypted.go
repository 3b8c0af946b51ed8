package backup

// EncryptionWarning returns the warning for a new backup of a scope, or "" if that backup would be
// encrypted or has no readable credentials.
func (b *Backups) EncryptionWarning(s Scope) string {
	if b.opts.Key != "" || !s.hasAccounts() {
		return ""
	}
	return "this backup is not encrypted, and has the accounts' password hashes and second-factor " +
		"keys; set backup.key and back up to a new path (see docs/operate/secrets.md)"
}

// hasAccounts reports whether the scope is the database. The credentials in a backup of a namespace
// are all sealed with storage.credentials_key, and one of a user has none.
func (s Scope) hasAccounts() bool { return s == Scope{} }

// encryptionNote returns a part of the message of a backup's job.
func (b *Backups) encryptionNote(s Scope) string {
	if b.opts.Key != "" {
		return "; it is encrypted"
	}
	if warning := b.EncryptionWarning(s); warning != "" {
		return "; warning: " + warning
	}
	return "; it is not encrypted"
}

// countUnencrypted counts the stored backups that have accounts and are not encrypted. For those
// of earlier releases, it assumes that backup.key was the same as now.
func (b *Backups) countUnencrypted(all []*record) (n int) {
	for _, r := range all {
		encrypted := b.opts.Key != ""
		if r.Encrypted != nil {
			encrypted = *r.Encrypted
		}
		if !encrypted && r.hasAccounts() && !r.At.IsZero() {
			n++
		}
	}
	return n
}
