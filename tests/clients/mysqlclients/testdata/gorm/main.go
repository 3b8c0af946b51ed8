// Command gorm uses GORM and go-sql-driver with the database that the test runner provides.
package main

import (
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"reflect"
	"time"

	"gorm.io/driver/mysql"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
)

type chat struct {
	gorm.Model
	Title    string    `gorm:"size:100;not null;uniqueIndex"`
	Messages []message `gorm:"constraint:OnDelete:CASCADE"`
}

type message struct {
	ID     int64
	ChatID uint      `gorm:"not null;index:messages_newest"`
	SentAt time.Time `gorm:"autoCreateTime;index:messages_newest,sort:desc"`
	Body   string
	Tokens int32 `gorm:"not null;default:0;check:tokens >= 0"`
}

type sample struct {
	ID       int32
	Flag     bool
	Tiny     int8
	Small    int16
	Big      int64
	Unsigned uint64
	Float    float32
	Double   float64
	Decimal  string `gorm:"type:decimal(20,4)"`
	Text     string
	Bytes    []byte
	Role     string         `gorm:"type:enum('user','assistant')"`
	Document map[string]any `gorm:"type:json;serializer:json"`
	Date     time.Time      `gorm:"type:date"`
	Clock    string         `gorm:"type:time(6)"`
	Moment   time.Time
	Missing  *string
}

func main() {
	log.SetFlags(log.Lshortfile)
	dsn := os.ExpandEnv("$DB_USER:$DB_PASSWORD@tcp($DB_HOST:$DB_PORT)/$DB_NAME?parseTime=true")
	db, err := gorm.Open(mysql.Open(dsn), &gorm.Config{TranslateError: true})
	equal(err, nil)

	equal(db.AutoMigrate(&chat{}, &message{}, &sample{}), nil)
	checkTypes(db)
	checkRows(db)
	checkSchema(db)

	m := db.Migrator()
	equal(m.RenameColumn(&message{}, "body", "content"), nil)
	equal(m.DropConstraint(&chat{}, "Messages"), nil)
	equal(m.DropIndex(&message{}, "messages_newest"), nil)
	equal(m.DropTable(&chat{}, &message{}, &sample{}), nil)
	tables, err := m.GetTables()
	equal(err, nil)
	equal(len(tables), 0)
}

func checkTypes(db *gorm.DB) {
	want := sample{
		Flag: true, Tiny: math.MinInt8, Small: math.MinInt16, Big: math.MinInt64,
		Unsigned: math.MaxUint64, Float: 1.5, Double: 0.1, Decimal: "-1234567890123456.7891",
		Text: "Grüße 🙂 ' \" \\ \n", Bytes: []byte{0, 255, '\'', '\\'}, Role: "assistant",
		Document: map[string]any{"n": 1.5}, Date: time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC),
		Clock: "12:34:56.000789", Moment: time.Date(2024, 2, 29, 12, 34, 56, 789e6, time.UTC),
	}
	equal(db.Create(&want).Error, nil)
	var prepared, text sample
	equal(db.First(&prepared, want.ID).Error, nil)
	equal(prepared, want)
	equal(db.Raw("SELECT * FROM samples").Scan(&text).Error, nil)
	equal(text, want)
}

func checkRows(db *gorm.DB) {
	first := chat{Title: "First", Messages: []message{{Body: "one"}, {Body: "two"}}}
	equal(db.Transaction(func(outer *gorm.DB) error {
		equal(outer.Create(&first).Error, nil)
		err := outer.Transaction(func(inner *gorm.DB) error {
			equal(inner.Create(&message{ChatID: first.ID, Body: "undone"}).Error, nil)
			return inner.Create(&message{ChatID: 99, Body: "orphan"}).Error
		})
		equal(errors.Is(err, gorm.ErrForeignKeyViolated), true)
		return outer.Clauses(clause.Locking{Strength: "UPDATE"}).First(&chat{}).Error
	}), nil)
	equal(first.Messages[1].ID, int64(2))
	equal(errors.Is(db.Create(&chat{Title: "FIRST"}).Error, gorm.ErrDuplicatedKey), true)

	var got chat
	equal(db.Preload("Messages").Where("title LIKE ?", "%fir%").First(&got).Error, nil)
	equal(len(got.Messages), 2)
	equal(db.Save(&got).Error, nil)
	equal(db.Unscoped().Delete(&got).RowsAffected, int64(1))
	var left int64
	equal(db.Model(&message{}).Count(&left).Error, nil)
	equal(left, int64(0))
}

func checkSchema(db *gorm.DB) {
	m := db.Migrator()
	equal(m.HasConstraint(&chat{}, "Messages"), true)
	equal(m.HasIndex(&message{}, "messages_newest"), true)
	columns, err := m.ColumnTypes(&message{})
	equal(err, nil)
	var got string
	for _, c := range columns {
		kind, _ := c.ColumnType()
		got += fmt.Sprintf("%s %s, ", c.Name(), kind)
	}
	equal(got, "id bigint, chat_id bigint unsigned, sent_at datetime(3), body longtext, tokens int, ")

	// GORM must find nothing to change in the schema that it created.
	equal(db.Callback().Raw().Before("gorm:raw").Register("unchanged", func(tx *gorm.DB) {
		equal(tx.Statement.SQL.String(), "no statement")
	}), nil)
	equal(db.AutoMigrate(&chat{}, &message{}, &sample{}), nil)
	equal(db.Callback().Raw().Remove("unchanged"), nil)
}

// equal ends the program if got is not want, and names the caller's line.
func equal(got, want any) {
	if !reflect.DeepEqual(got, want) {
		_ = log.Output(2, fmt.Sprintf("got %+v, want %+v", got, want)) // the exit code reports it too
		os.Exit(1)
	}
}
