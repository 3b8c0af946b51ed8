package figures

import "github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"

func (s *Sources) guests() []Figure {
	if s.Signup == nil {
		return nil
	}
	return guests(s.Signup.GuestStats())
}

func guests(g signup.GuestStats) []Figure {
	return []Figure{
		now("guests", g.Current, "accounts", "Guests whose data is stored, counted once a minute; "+
			"0 except on the leader of the system tables."),
		count("guests_created", g.Created, "accounts", "Guests that were created."),
		count("guests_refused", g.Refused, "requests",
			"Requests for a guest that auth.signup_rate or auth.max_guests refused."),
		count("guests_expired", g.Expired, "accounts", "Guests that expired."),
	}
}
