package syntax

import "github.com/kalamdb/kalamdb-go/commons/value"

// ScanView is like [Scan] for the query of a view, which has no parameters. Its literals are
// numbered from firstArg, so that they can follow the arguments of the statement that reads it.
func ScanView(sql string, firstArg int) (*Text, error) {
	t, err := Scan(sql)
	if err != nil {
		return nil, err
	}
	if t.Params > 0 {
		return nil, refuse("a view cannot contain parameters")
	}
	t.Params = firstArg
	return t, nil
}

// Literals returns the arguments that follow the parameters. The result must not be modified.
func (t *Text) Literals() []value.Value { return t.literals }
