package features

// procedures checks that a call is atomic across shards, and takes effect once.
func procedures(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.wallets (id INT PRIMARY KEY, spent INT)")
	root.exec("CREATE SHARED TABLE @.till (id INT PRIMARY KEY, taken INT)")
	ana.exec("INSERT INTO @.wallets VALUES (1, 0)")
	root.exec("INSERT INTO @.till VALUES (1, 0)")
	root.exec(`CREATE PROCEDURE @.pay(amount INT) DO (
		UPDATE wallets SET spent = spent + amount; UPDATE till SET taken = taken + amount;
		RAISE 'no refunds' WHEN amount < 0; SELECT spent, taken FROM wallets, till)`)
	root.exec("CREATE SHARED TABLE @.prices (id INT PRIMARY KEY, cents INT)")
	root.exec("INSERT INTO @.prices VALUES (1, 5)")
	root.exec("CREATE TABLE @.receipts (id INT PRIMARY KEY, cents INT)")
	root.exec(`CREATE PROCEDURE @.bill(n INT) DO (
		INSERT INTO receipts SELECT n, cents FROM prices WHERE id = 1)`) // validates another shard
	root.exec("GRANT EXECUTE ON PROCEDURE @.bill TO user")
	return script{
		before: func() { root.exec("GRANT EXECUTE ON PROCEDURE @.pay TO user") },
		during: func() {
			ana.returns(row(sumTo(root.steps), sumTo(root.steps)), "CALL @.pay(%d)", root.steps)
			ana.refuses("RAISED", "CALL @.pay(-1000)")
			ana.exec("CALL @.bill(%d)", root.steps)
		},
		after: func() {
			root.shows("user", "SHOW GRANTS ON PROCEDURE @.pay")
			root.exec("REVOKE EXECUTE ON PROCEDURE @.pay FROM user")
			ana.refuses("PERMISSION_DENIED", "CALL @.pay(0)")
			ana.expect(sumTo(root.steps), "SELECT spent FROM @.wallets")
			root.expect(sumTo(root.steps), "SELECT taken FROM @.till")
			ana.expect(5*root.steps, "SELECT SUM(cents) FROM @.receipts")
		},
		last: func() {
			root.shows("pay", "SHOW PROCEDURES IN @")
			root.shows("no refunds", "SHOW CREATE PROCEDURE @.pay")
			root.exec("CREATE OR REPLACE PROCEDURE @.bill() COMMIT ON RETURN DO (DELETE FROM receipts)")
			ana.refuses("UNSUPPORTED", "BEGIN; CALL @.bill(); ROLLBACK")
			ana.exec("CALL @.bill()")
			ana.expect(0, "SELECT COUNT(*) FROM @.receipts")
			root.exec("CREATE OR REPLACE PROCEDURE @.bill(n INT DEFAULT 7) DO (SELECT n)")
			ana.expect(7, "CALL @.bill()")
			root.exec("DROP PROCEDURE @.pay")
			root.refuses("NOT_FOUND", "CALL @.pay(1)")
		},
	}
}
