package results

import "fmt"

// AppsFile is the path of the data file that make bench-apps records.
const AppsFile = "docs/reference/benchmarks-apps.json"

// AppCost is one measurement of the example apps, with formatted figures.
type AppCost struct {
	Label, Unit     string
	Own, PocketBase string // PocketBase is empty except for plain delivery
}

// AppCosts returns the figures of the part apps, or an error that lists the missing ones.
func (r Run) AppCosts() ([]AppCost, error) {
	l := newLookup(r)
	var list []AppCost
	message := fmt.Sprintf("a message to %d members", r.Members)
	const activity = "the same with typing and receipts, at a message a second"
	for _, c := range []struct{ name, label, unit string }{
		{"insert", "a plain INSERT", "µs"},
		{"plain", message + " with one plain subscription each", "inserts"},
		{"delivery", message + "' screens", "inserts"},
		{"activity", activity, "inserts"},
		{"silence", "the same after a silence, when all send their receipts at once", "inserts"},
		{"six_delivery", "six nodes: " + message + "' screens", "inserts"},
		{"six_activity", "six nodes: " + activity, "inserts"},
		{"stream", "sent to each member for a streamed answer of 1.5 KB", "KB"},
		{"resume", "resuming a timeline of 400 rows after one missed message", "KB"},
		{"flows", "an INSERT beside ten flows that it does not start", "inserts"},
		{"backup_size", "a full backup of 100 rooms with 100 new messages each", "KB"},
		{"backup_time", "taking that backup, to a folder", "ms"},
		{"assistant", "the assistant's answer of 300 tokens", "inserts"},
		{"users_2", "active users in rooms of 2", "per core"},
		{"users_10", "active users in rooms of 10", "per core"},
		{"activity_users", fmt.Sprint("active users in rooms of ", r.Members), "per core"},
	} {
		cost := AppCost{Label: c.label, Unit: c.unit, Own: Number(l.get("apps_" + c.name))}
		if c.name == "plain" {
			cost.PocketBase = Number(l.get("apps_pocketbase"))
		}
		list = append(list, cost)
	}
	return list, l.missing
}

// AppTimes returns the main costs in milliseconds of processor time, for the README.
func (r Run) AppTimes() ([]AppCost, error) {
	l := newLookup(r)
	ms := func(name string) string { return Number(l.get("apps_"+name) * l.get("apps_insert") / 1000) }
	message := fmt.Sprintf("a message to %d members", r.Members)
	list := []AppCost{
		{message + ", with one subscription each", "ms", ms("plain"), ms("pocketbase")},
		{message + "' complete chat screens", "ms", ms("delivery"), ""},
		{"the same with typing and read receipts, at a message a second", "ms", ms("activity"), ""},
		{"the assistant's streamed answer of 300 tokens, from a mock model", "ms", ms("assistant"), ""},
	}
	return list, l.missing
}

// WriteApps is Write for the part apps.
func (r Run) WriteApps(path string) error {
	if _, err := r.AppCosts(); err != nil {
		return err
	}
	return r.save(path)
}
