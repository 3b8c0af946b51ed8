package catalog

import (
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

var statementStatsTable = systemTable(system.StatementStats, "Totals of the most expensive "+
	"statements, up to 1,024 for each reachable node, since that node started.", 4,
	columnDef{"node", value.Int32, "node that ran the statement"},
	columnDef{"statement", value.Text,
		"text without values; (other) for the statements that no longer have a row"},
	columnDef{"source", value.Text,
		"request, live, flow, or procedure for a step, which also counts toward its CALL"},
	columnDef{"namespace", value.Text, "current namespace; empty if there was none"},
	columnDef{"calls", value.Int64, "number of executions, or of a live query's pages and updates"},
	columnDef{"errors", value.Int64, "number of calls that failed"},
	columnDef{"total_ms", value.Float64, "time of all calls, without deliberate waits"},
	columnDef{"max_ms", value.Float64, "time of the slowest call"},
	columnDef{"rows_read", value.Int64, "number of rows read"},
	columnDef{"rows_returned", value.Int64, "number of rows in the results"},
	columnDef{"rows_written", value.Int64, "number of rows inserted, updated or deleted"},
	columnDef{"first_seen", value.Timestamp, "when these totals began"},
	columnDef{"plan", value.Text, "plan of a recent call, without values; NULL if there is none"},
	columnDef{"plan_at", value.Timestamp, "when that call started"})

var userStatsTable = systemTable(system.UserStats, "Totals of the most expensive users, up to "+
	"8,192 for each reachable node, since that node started. Callers see their own; a dba sees all.",
	2,
	columnDef{"node", value.Int32, "node that did the work"},
	columnDef{"user_id", value.Text, "user who caused the work, or on whose behalf it was done"},
	columnDef{"calls", value.Int64, "number of statements, and of pages and updates of live queries"},
	columnDef{"total_ms", value.Float64, "time of all calls, without deliberate waits"},
	columnDef{"rows_read", value.Int64,
		"number of rows read; those of procedures and flows are included only for a dba"},
	columnDef{"first_seen", value.Timestamp, "when these totals began"})
