package listing

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func (r *Rows) storages() (rows [][]value.Value, err error) {
	all, err := r.Storages.List()
	for _, st := range all {
		status, message, since := "unused", value.NullValue, value.NullValue
		if st.Used {
			status = "ok"
		}
		if st.Alarm != nil {
			status, message, since = "failing", result.Text(st.Alarm.Message),
				result.Time(st.Alarm.Since)
		}
		rows = append(rows, []value.Value{
			result.Text(st.ID), result.Text(st.Type), result.Text(st.URI),
			result.Text(st.SharedTemplate), result.Text(st.UserTemplate),
			value.NewBool(st.HasCredentials), value.NewBigInt(int64(st.Use.Tables)),
			value.NewBigInt(int64(st.Use.Users)), result.Text(status), message, since,
			result.Time(st.Created), result.TextOrNull(st.CreatedBy),
		})
	}
	return rows, err
}

func (r *Rows) jobs() (rows [][]value.Value, err error) {
	all, err := r.Jobs.List()
	if err != nil {
		return nil, err
	}
	for i := range all {
		if !access.SeesJob(r.by.ID, all[i].Owner) {
			continue
		}
		shown := bulk.ShownTo(r.by.ID, all[i])
		row, err := shown.Values()
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}
