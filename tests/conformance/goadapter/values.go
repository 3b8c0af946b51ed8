package goadapter

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
)

func (s statement) params() []any {
	var list []any
	for _, raw := range s.Params {
		list = append(list, parameter(raw))
	}
	return list
}

// parameter converts a tagged value to the type that an app would pass.
func parameter(raw json.RawMessage) any {
	var tagged struct {
		Int       json.Number     `json:"$int"`
		Bytes     []byte          `json:"$bytes"`
		Timestamp *time.Time      `json:"$timestamp"`
		Time      *int64          `json:"$time,string"`
		JSON      json.RawMessage `json:"$json"`
		Decimal   string          `json:"$decimal"`
		Date      string          `json:"$date"`
		UUID      string          `json:"$uuid"`
	}
	var plain any
	switch _ = json.Unmarshal(raw, &tagged); { // fails for a plain value
	case tagged.Int != "":
		if n, err := tagged.Int.Int64(); err == nil {
			return n
		}
		n, _ := strconv.ParseUint(string(tagged.Int), 10, 64) // the runner compares it
		return n
	case tagged.Bytes != nil:
		return tagged.Bytes
	case tagged.Timestamp != nil:
		return *tagged.Timestamp
	case tagged.Time != nil:
		return timeText(time.Duration(*tagged.Time) * time.Microsecond)
	case tagged.JSON != nil:
		return string(tagged.JSON)
	case tagged.Decimal+tagged.Date+tagged.UUID != "":
		return tagged.Decimal + tagged.Date + tagged.UUID
	}
	_ = json.Unmarshal(raw, &plain) // it is a part of a valid command
	return plain
}

func timeText(d time.Duration) string {
	if d < 0 {
		return "-" + timeText(-d)
	}
	return fmt.Sprintf("%02d:", d/time.Hour) + time.Time{}.Add(d).Format("04:05.000000")
}

func rows(all []client.Row) []object {
	list := []object{}
	for _, row := range all {
		o := object{}
		for i, column := range row.Schema().Columns() {
			v, err := columnValue(row, i)
			if o[column.Name] = v; err != nil {
				o[column.Name] = object{"error": err.Error()}
			}
		}
		list = append(list, o)
	}
	return list
}

// columnValue reads a column with the method for its type.
func columnValue(row client.Row, i int) (any, error) {
	column := row.Schema().Columns()[i]
	switch {
	case row.IsJSONNull(i):
		return object{"$json": nil}, nil
	case row.Has(column.Name) && row.IsNull(column.Name):
		return nil, nil
	}
	switch column.DataType {
	case "Boolean":
		return row.Bool(column.Name)
	case "TinyInt", "SmallInt", "Int", "BigInt", "UnsignedTinyInt", "UnsignedSmallInt", "UnsignedInt":
		return row.Int64(column.Name)
	case "Float", "Double":
		return row.Float64(column.Name)
	case "Text", "Enum":
		return row.String(column.Name)
	case "Bytes":
		b, err := row.Bytes(column.Name)
		return object{"$bytes": b}, err
	case "Date", "DateTime", "Timestamp":
		t, err := row.Time(column.Name)
		return object{"$timestamp": t}, err
	}
	return row.Value(column.Name)
}
