package main

import "time"

// The statements of team chat's screens, including those that the TypeScript client builds for
// them. The tests compare this file with the apps and the client.
const (
	selectMessagesSQL = `
  SELECT m.id, m.sender, m.sent_at, m.text, m.image, m.thread, m.edited, m.assistant, m.imported,
    (SELECT COUNT(*) FROM messages r WHERE r.thread = m.id) AS replies,
    (SELECT JSON_ARRAYAGG(JSON_OBJECT('emoji', x.emoji, 'who', x.who))
      FROM reactions x WHERE x.message = m.id) AS reactions
  FROM messages m`
	timelineSQL  = selectMessagesSQL + " WHERE ( m.thread IS NULL) AND " // a range of ids follows
	inboxSQL     = "SELECT * FROM `chat`.groups.`messages`"
	marksSQL     = "SELECT group_id, id FROM `chat`.`read_marks`"
	receiptsSQL  = "SELECT who, message FROM receipts WHERE who <> $1"
	reactionsSQL = "SELECT message, emoji, who FROM reactions WHERE who = $1"
	presenceSQL  = "SELECT * FROM presence"
	profileSQL   = "SELECT * FROM `chat`.`%s`.`profiles`"

	findMessagesSQL = `
  SELECT _owner AS room, id, thread, sender, sent_at, assistant, imported,
    SNIPPET(text, $1, 140) AS passage
  FROM chat.groups.messages WHERE MATCH (text) AGAINST ($1 IN BOOLEAN MODE)
  ORDER BY sent_at DESC, id DESC LIMIT 51`

	sendSQL   = "INSERT INTO messages (text, thread) VALUES ($1, $2) RETURNING `id`"
	enterSQL  = "REPLACE INTO presence (`typing`) VALUES (?) RETURNING *"
	typingSQL = "UPDATE presence SET `typing` = ? WHERE `id` = ?"
	markSQL   = "INSERT INTO `chat`.`read_marks` (group_id, id) VALUES (?, ?) " +
		"ON DUPLICATE KEY UPDATE id = GREATEST(id, VALUES(id))"
	receiptSQL = "INSERT INTO receipts (message) VALUES ($1) " +
		"ON DUPLICATE KEY UPDATE message = GREATEST(message, VALUES(message))"
)

// The assistant's statements.
const (
	turnsSQL = "select `id`, `question`, `answer`, `state`, `cost`, `label`, `undone` " +
		"from `turns` order by `id` desc limit ?"
	walletSQL     = "select `id`, `credits` from `wallet`"
	notesSQL      = "select * from `notes`"
	openWalletSQL = "CALL app.open_wallet()"
	askSQL        = "CALL app.ask USING (?)"
)

// socketFeatures are those that the TypeScript client announces.
var socketFeatures = []string{"append"}

// readingInterval returns the least time between two receipts or read marks of one screen.
func readingInterval(present int) time.Duration {
	return time.Duration(max(0, present-4)) * 500 * time.Millisecond
}
