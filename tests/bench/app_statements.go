package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// The app is a chat with an assistant that calls tools.
var appSchema = []string{
	"CREATE TABLE threads (id BIGINT PRIMARY KEY, title VARCHAR(100) NOT NULL, " +
		"pinned BOOLEAN NOT NULL, active DATETIME NOT NULL, seen BIGINT NOT NULL)",
	"CREATE INDEX threads_active ON threads (active)",
	"CREATE TABLE posts (id BIGINT PRIMARY KEY, thread BIGINT NOT NULL, reply_to BIGINT, " +
		"author VARCHAR(20) NOT NULL, body TEXT NOT NULL, words INT NOT NULL, " +
		"price DECIMAL(10,4), details JSON, sent DATETIME NOT NULL)",
	"CREATE INDEX posts_thread ON posts (thread, id)",
	"CREATE INDEX posts_sent ON posts (sent)",
	"CREATE TABLE calls (id BIGINT PRIMARY KEY, post BIGINT NOT NULL, tool VARCHAR(20) NOT NULL, " +
		"failed BOOLEAN NOT NULL, millis INT NOT NULL)",
	"CREATE INDEX calls_post ON calls (post)",
	"CREATE TABLE labels (thread BIGINT, label VARCHAR(20), PRIMARY KEY (thread, label))",
}

var appTables = []string{"threads", "posts", "calls", "labels"}

const postsPerThread = 50

// appRows returns the INSERT statements for a number of threads.
func appRows(threads int) (inserts []string) {
	r := rand.New(rand.NewPCG(1, 1))
	vocabulary := strings.Fields("the a of to and invoice train garden recipe please explain why " +
		"how meeting draft summary tomorrow budget error function table letter")
	rows, now := map[string][]string{}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	add := func(table, format string, values ...any) {
		rows[table] = append(rows[table], "("+fmt.Sprintf(format, values...)+")")
	}
	for thread := range threads {
		for i := range postsPerThread {
			id, words := thread*postsPerThread+i, make([]string, 3+r.IntN(120))
			for w := range words {
				words[w] = vocabulary[r.IntN(len(vocabulary))]
			}
			replyTo, author, price := "NULL", "user", "NULL"
			if i > 0 {
				replyTo = fmt.Sprint(id - 1)
			}
			if i%2 == 1 {
				author, price = "assistant", fmt.Sprintf("0.%04d", len(words))
				if r.IntN(2) == 0 {
					add("calls", "%d, %[1]d, 'tool%d', %t, %d", id, r.IntN(6), r.IntN(20) == 0, r.IntN(3000))
				}
			}
			now = now.Add(time.Duration(1+r.IntN(1800)) * time.Second)
			add("posts", `%d, %d, %s, '%s', '%s', %d, %s, '{"model": "m%d"}', '%s'`, id, thread, replyTo,
				author, strings.Join(words, " "), len(words), price, r.IntN(3), now.Format(time.DateTime))
		}
		add("threads", "%d, 'Thread %[1]d', %t, '%s', %d", thread, r.IntN(10) == 0,
			now.Format(time.DateTime), thread*postsPerThread+r.IntN(postsPerThread))
		for _, label := range r.Perm(5)[:r.IntN(3)] {
			add("labels", "%d, 'label%d'", thread, label)
		}
	}
	for _, table := range appTables {
		for batch := range slices.Chunk(rows[table], 500) {
			inserts = append(inserts, "INSERT INTO "+table+" VALUES "+strings.Join(batch, ", "))
		}
	}
	return inserts
}

const (
	threadList = "SELECT t.id, t.title, (SELECT LEFT(p.body, 60) FROM posts p WHERE p.thread = t.id " +
		"ORDER BY p.id DESC LIMIT 1) AS preview FROM threads t ORDER BY t.active DESC LIMIT 30"
	unreadCounts = "SELECT t.id, COUNT(p.id) AS unread FROM threads t " +
		"LEFT JOIN posts p ON p.thread = t.id AND p.id > t.seen GROUP BY t.id"
)

// appStatements lists the reads, then the writes. In each run, {thread} and {post} are replaced
// with the ids of other rows, and {n} with the number of the run.
var appStatements = []struct{ name, sql string }{
	{"by_key", "SELECT * FROM posts WHERE id = {post}"},
	{"last_page", "SELECT id, author, body FROM posts WHERE thread = {thread} ORDER BY id DESC LIMIT 20"},
	{"keyset_page", "SELECT id, thread FROM posts WHERE thread > {thread} OR thread = {thread} " +
		"AND id > {post} ORDER BY thread, id LIMIT 20"},
	{"thread_list", threadList},
	{"unread_counts", unreadCounts},
	{"page_with_calls", "SELECT p.id, c.tool FROM posts p LEFT JOIN calls c ON c.post = p.id " +
		"WHERE p.thread = {thread} ORDER BY p.id"},
	{"newest_per_thread", "SELECT thread, MAX(id) FROM posts GROUP BY thread"},
	{"count", "SELECT COUNT(*) FROM posts"},
	{"daily_cost", "SELECT DATE(sent) AS day, SUM(price), SUM(words) FROM posts " +
		"WHERE sent >= '2026-02-01' AND sent < '2026-03-01' GROUP BY day ORDER BY day"},
	{"tool_statistics", "SELECT tool, COUNT(*), AVG(millis), SUM(failed) FROM calls GROUP BY tool " +
		"HAVING COUNT(*) > 10"},
	{"json_groups", "SELECT JSON_VALUE(details, '$.model') AS model, COUNT(*) FROM posts GROUP BY model"},
	{"search", "SELECT id FROM posts WHERE body LIKE '%garden recipe please%' ORDER BY id DESC LIMIT 20"},
	{"semi_join", "SELECT id, title FROM threads WHERE id IN (SELECT p.thread FROM posts p " +
		"JOIN calls c ON c.post = p.id WHERE c.failed)"},
	{"anti_join", "SELECT id FROM threads t WHERE NOT EXISTS (SELECT 1 FROM labels WHERE thread = t.id)"},
	{"labels", "SELECT t.id, GROUP_CONCAT(l.label ORDER BY l.label) FROM threads t " +
		"JOIN labels l ON l.thread = t.id GROUP BY t.id"},
	{"running_total", "SELECT id, SUM(words) OVER (ORDER BY id DESC) FROM posts WHERE thread = {thread}"},
	{"longest_per_thread", "SELECT id FROM (SELECT id, ROW_NUMBER() OVER (PARTITION BY thread " +
		"ORDER BY words DESC, id) AS place FROM posts) ranked WHERE place = 1"},
	{"ancestors", "WITH RECURSIVE chain AS (SELECT id, reply_to FROM posts WHERE id = {post} " +
		"UNION ALL SELECT p.id, p.reply_to FROM chain JOIN posts p ON p.id = chain.reply_to) " +
		"SELECT id FROM chain"},
	{"union", "(SELECT id FROM threads WHERE pinned) UNION " +
		"(SELECT id FROM threads ORDER BY active DESC LIMIT 10)"},
	{"update_by_key", "UPDATE posts SET details = JSON_SET(details, '$.views', {n}) WHERE id = {post}"},
	{"update_thread", "UPDATE posts SET words = words + 1 WHERE thread = {thread}"},
	{"update_by_subquery", "UPDATE threads SET seen = (SELECT MAX(id) FROM posts " +
		"WHERE thread = {thread}) - 1 - {n} % 7 WHERE id = {thread}"},
	{"upsert", "INSERT INTO calls VALUES ({post}, {post}, 'tool0', FALSE, {n}) " +
		"ON DUPLICATE KEY UPDATE millis = millis + 1"},
}
