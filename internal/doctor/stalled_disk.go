package doctor

// StalledDisk returns the report for a server whose disk hangs. message is that of its alarm, or ""
// if the caller may not see it. Nothing else is checked, since logins and statements may hang too.
func StalledDisk(message string) *Report {
	if message == "" {
		message = "the disk of the data directory is not responding"
	}
	return &Report{Findings: []Finding{{Urgency: Urgent, About: "disk",
		What: "Writes can't finish, because " + message + ". Nothing else was checked.",
		Do: "Check the device and the kernel's log. " +
			"See docs/operate/running.md#when-the-disk-fails-or-hangs."}}}
}
