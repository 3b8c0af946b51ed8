package steps

import "github.com/kalamdb/kalamdb-go/commons/fault"

// CheckArguments returns an error if the query that computed the arguments of CALL or RUN FLOW had
// warnings. The steps may store these values, so a failed conversion must not pass.
func CheckArguments(warnings []string) error {
	if len(warnings) == 0 {
		return nil
	}
	return fault.New(fault.TypeMismatch, "%s", warnings[0]).WithMySQL(fault.MySQLTruncatedValue)
}
