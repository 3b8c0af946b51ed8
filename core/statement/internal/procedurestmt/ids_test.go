package procedurestmt_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestCall_upsertLeavesTheRowOfASimilarID(t *testing.T) {
	s := openShop(t)
	rene := engine.Identity{Caller: "rene", Role: ident.RoleUser}
	other := engine.Identity{Caller: "René", Role: ident.RoleUser}
	const bump = " ON DUPLICATE KEY UPDATE n = n + 1"
	for i, steps := range []string{
		"INSERT INTO %s (who) VALUES (CURRENT_USER())" + bump,
		"INSERT INTO %s (who) SELECT CURRENT_USER()" + bump,
		"INSERT INTO %s (n) VALUES (1)" + bump,
		"STEP me SELECT CURRENT_USER() AS id; INSERT INTO %s (who) VALUES (STEP.me.id)" + bump,
		"REPLACE INTO %s (who) VALUES (CURRENT_USER())",
	} {
		for j, key := range []string{"who", "id"} {
			name := fmt.Sprintf("t%d_%d", i, j)
			s.Run(root, "CREATE SHARED TABLE app."+name+" (id BIGINT DEFAULT SNOWFLAKE_ID(), n INT DEFAULT 1, "+
				"who VARCHAR(99) COLLATE utf8mb4_0900_ai_ci ENFORCED DEFAULT CURRENT_USER_ID(), "+
				"PRIMARY KEY ("+key+"), UNIQUE (who))")
			s.define(name, "() DO ("+fmt.Sprintf(steps, name)+")")
			s.Client(rene).OK("", "CALL app."+name+"(); CALL app."+name+"()")
			before := s.Rows(root, "SELECT * FROM app."+name)
			s.Fails(other, fault.DuplicateKey, "CALL app."+name+"()")
			s.Want(root, before, "SELECT * FROM app."+name)
			s.Run(root, "INSERT INTO app."+name+" (who) VALUES ('RENE')"+bump) // ordinary text
		}
	}
}
