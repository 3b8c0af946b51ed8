package privacy

import "github.com/kalamdb/kalamdb-go/commons/fault"

// This file removes stored values from errors, for callers who may not read them.
//
// Any function or conversion can quote its input, so ConcealValues goes by an error's code and
// replaces the whole message. It keeps the code and the MySQL error number.

// summaries has the codes whose messages may quote a value.
var summaries = map[fault.Code]string{
	fault.DuplicateKey:        "two rows would have the same primary key or unique key",
	fault.ForeignKeyViolation: "a row would violate a foreign key",
	fault.TypeMismatch:        "a value has the wrong type or form",
	fault.ValueOutOfRange:     "a value is out of range",
	fault.InvalidParameter:    "a value is not valid",
	fault.InvalidSQL:          "an expression could not be evaluated",
	fault.Unsupported:         "a value or an operation is not supported",
}

// QuotesValues reports whether ConcealValues would replace err.
func QuotesValues(err error) bool { return summaries[fault.CodeOf(err)] != "" }

// ConcealValues returns err, with another message if it may quote a value. source names what the
// caller may not read, such as "table app.codes".
func ConcealValues(err error, source string) error {
	if !QuotesValues(err) {
		return err
	}
	e := fault.From(err)
	return fault.New(e.Code, "%s; the details are hidden, because they may contain values of %s, "+
		"which you may not read; ask a service or dba to repeat the statement", summaries[e.Code],
		source).WithMySQL(e.MySQL())
}
