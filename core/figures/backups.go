package figures

import (
	"time"

	"github.com/kalamdb/kalamdb-go/core/backup"
)

// backups returns no figures while the records can't be read, rather than good ones.
func (s *Sources) backups() []Figure {
	if s.Backups == nil {
		return nil
	}
	h, err := s.Backups.Health()
	if err != nil {
		return nil
	}
	return backups(h)
}

func backups(h backup.Health) []Figure {
	return []Figure{
		now("backup_age_seconds", int64(h.Age/time.Second), "seconds",
			"Seconds since the latest moment that the whole database can be restored to, or 0 if it "+
				"has no backup."),
		now("backup_shipping_delay_seconds", int64(h.ShippingDelay/time.Second), "seconds",
			"Seconds by which the slowest continuous backup is overdue."),
		now("backup_trials_failed", int64(h.FailedTrials), "backups",
			"Backups that failed their last trial restore and are the newest of their path and scope."),
		now("backups_unencrypted", int64(h.Unencrypted), "backups",
			"Backups of the whole database, with its accounts, that are not encrypted."),
	}
}

func (s *Sources) erasures() []Figure {
	if s.Erasures == nil {
		return nil
	}
	all, err := s.Erasures.All()
	if err != nil {
		return nil
	}
	var oldest time.Duration
	for i := range all {
		if all[i].Ended == nil {
			oldest = max(oldest, s.Now().Sub(all[i].Time).Abs()) // a future time must not hide it
		}
	}
	return erasures(oldest)
}

func erasures(oldest time.Duration) []Figure {
	return []Figure{
		now("erasure_age_seconds", int64(oldest/time.Second), "seconds",
			"Seconds since the oldest unfinished ERASE USER was accepted, or 0 if there is none."),
	}
}
