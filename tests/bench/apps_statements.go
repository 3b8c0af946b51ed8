package main

import "time"

// The statements of team chat's screens, including those that the TypeScript client builds for
// them. The tests compare this file with the apps and the client, and team chat's
// schema.test.mjs compares it with the SQL that Kysely compiles.
const (
	selectMessagesSQL = "select `m`.`id`, `m`.`sender`, `m`.`sent_at`, `m`.`text`, `m`.`image`, " +
		"`m`.`thread`, `m`.`edited`, `m`.`assistant`, `m`.`imported`, " +
		"(select count(*) as `n` from `messages` as `r` where `r`.`thread` = `m`.`id`) as `replies`, " +
		"(select json_arrayagg(json_object('emoji', `x`.`emoji`, 'who', `x`.`who`)) as `list` " +
		"from `reactions` as `x` where `x`.`message` = `m`.`id`) as `reactions` from `messages` as `m`"
	timelineSQL  = selectMessagesSQL + " where ( `m`.`thread` is null) AND " // a range of ids follows
	inboxSQL     = "SELECT * FROM `chat`.groups.`messages`"
	marksSQL     = "SELECT group_id, id FROM `chat`.`read_marks`"
	receiptsSQL  = "select `who`, `message` from `receipts` where `who` <> ?"
	reactionsSQL = "select `message`, `emoji`, `who` from `reactions` where `who` = ?"
	presenceSQL  = "SELECT * FROM presence"
	profileSQL   = "SELECT * FROM `chat`.`%s`.`profiles`"

	findMessagesSQL = "select `_owner` as `room`, `id`, `thread`, `sender`, `sent_at`, " +
		"`assistant`, `imported`, snippet(`text`, ?, 140) as `passage` from `chat`.groups.`messages` " +
		"where match (`text`) against (? in boolean mode) order by `sent_at` desc, `id` desc limit 51"

	sendSQL   = "insert into `messages` (`text`, `thread`) values (?, ?) RETURNING `id`"
	enterSQL  = "REPLACE INTO presence (`typing`) VALUES (?) RETURNING *"
	typingSQL = "UPDATE presence SET `typing` = ? WHERE `id` = ?"
	markSQL   = "INSERT INTO `chat`.`read_marks` (group_id, id) VALUES (?, ?) " +
		"ON DUPLICATE KEY UPDATE id = GREATEST(id, VALUES(id))"
	receiptSQL = "insert into `receipts` (`message`) values (?) " +
		"on duplicate key update `message` = greatest(message, values(message))"
)

// The assistant's statements.
const (
	turnsSQL = "select `id`, `chat`, `question`, `file`, `answer`, `parts`, `state`, `problem`, " +
		"`stopping`, `cost`, `label`, `undone`, `redoes` from `turns` where `chat` = ? " +
		"order by `id` asc"
	chatsSQL      = "select * from `chats` order by `asked_at` desc limit ?"
	chatTitleSQL  = "select * from `chats` where `id` = ?"
	walletSQL     = "select `id`, `credits` from `wallet`"
	notesSQL      = "select * from `notes`"
	openWalletSQL = "CALL app.open_wallet()"
	askSQL        = "CALL app.send USING (?)"
)

// socketFeatures are those that the TypeScript client announces.
var socketFeatures = []string{"append"}

// readingInterval returns the least time between two receipts or read marks of one screen.
func readingInterval(present int) time.Duration {
	return time.Duration(max(0, present-4)) * 500 * time.Millisecond
}
