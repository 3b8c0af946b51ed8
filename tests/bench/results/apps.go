package results

import "fmt"

// AppsFile is the path of the data file that make bench-apps records.
const AppsFile = "docs/reference/benchmarks-apps.json"

// AppCost is one measurement of the example apps.
type AppCost struct {
	Label, Unit string
	Base        string  // a floor, a peer or another load of the same run; may be empty
	Own, Other  float64 // Other is the base's; 0 if the run lacks the figure
}

// AppCosts returns the figures of the part apps. The error lists the missing ones.
func (r Run) AppCosts() ([]AppCost, error) {
	l := newLookup(r)
	get := func(name string) float64 {
		l.get("apps_" + name)
		return r.Figures["apps_"+name]
	}
	var list []AppCost
	message := fmt.Sprintf("a message to %d members", r.Members)
	const activity = "the same with typing and receipts, at a message a second"
	for _, c := range []struct{ name, label, unit, baseName, base string }{
		{"plain", message + " with one plain subscription each", "ms", "pocketbase", "PocketBase"},
		{"delivery", message + "' screens", "ms", "delivery_floor", "the floor"},
		{"activity", activity, "ms", "delivery", "the message alone"},
		{"silence", "the same after a silence, when all send their receipts at once", "ms",
			"delivery", "the message alone"},
		{"six_delivery", "six nodes: " + message + "' screens", "ms", "delivery", "one server"},
		{"six_activity", "six nodes: " + activity, "ms", "activity", "one server"},
		{"assistant", "the assistant's answer of 300 tokens", "ms", "assistant_floor", "the floor"},
		{"answer", "an answer of 300 tokens in team chat", "ms", "answer_floor", "the floor"},
		{"insert_flows", "an INSERT beside ten idle flows", "ms", "insert", "no flows"},
		{"append_flows", "an append beside ten idle flows", "ms", "append", "no flows"},
		{"stream", "sent to each member for a streamed answer of 1.5 KB", "KB", "", ""},
		{"resume", "resuming a timeline of 400 rows after one missed message", "KB", "", ""},
		{"backup_size", "a full backup of 100 rooms with 100 new messages each", "KB", "", ""},
		{"backup_time", "taking that backup, to a folder", "ms elapsed", "", ""},
		{"users_2", "active users in rooms of 2", "per core", "", ""},
		{"users_10", "active users in rooms of 10", "per core", "", ""},
		{"activity_users", fmt.Sprint("active users in rooms of ", r.Members), "per core", "", ""},
	} {
		cost := AppCost{Label: c.label, Unit: c.unit, Base: c.base, Own: get(c.name)}
		if c.base != "" {
			cost.Other = get(c.baseName)
		}
		list = append(list, cost)
	}
	return list, l.missing
}

// AppTimes returns the main costs in milliseconds of processor time, for the README. Other is
// PocketBase's.
func (r Run) AppTimes() ([]AppCost, error) {
	l := newLookup(r)
	message := fmt.Sprintf("a message to %d members", r.Members)
	list := []AppCost{
		{Label: message + ", with one subscription each", Own: l.get("apps_plain"),
			Other: l.get("apps_pocketbase")},
		{Label: message + "' complete chat screens", Own: l.get("apps_delivery")},
		{Label: "the same with typing and read receipts, at a message a second",
			Own: l.get("apps_activity")},
		{Label: "the assistant's streamed answer of 300 tokens, from a mock model",
			Own: l.get("apps_assistant")},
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
