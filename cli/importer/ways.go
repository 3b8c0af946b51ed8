package importer

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// ways is a set of ways to read what people write, such as 03/04/2026. A column begins with all
// that its type knows; each value strikes those in which it makes no sense. When two are left at
// the end that read a value differently, the user is asked.
type ways uint8

// The ways. Types without a choice have plain.
const (
	plain ways = 1 << iota
	pointDecimals
	commaDecimals
	dayFirst
	monthFirst
	yearFirst
	words // yes and no
	marks // x, and nothing for no
)

func waysOf(k value.Kind) ways {
	switch k {
	case value.Int8, value.Int16, value.Int32, value.Int64, value.Uint8, value.Uint16, value.Uint32,
		value.Uint64, value.Float32, value.Float64, value.Decimal:
		return pointDecimals | commaDecimals
	case value.Date, value.DateTime, value.Timestamp:
		return dayFirst | monthFirst | yearFirst
	case value.Bool:
		return words | marks
	}
	return plain
}

// first returns one way of a set.
func (w ways) first() ways { return w & -w }

// doubt is what is known of the values of a column that two ways read differently.
type doubt struct {
	line     int64 // of the first one
	text     string
	readings []reading
	comma    bool             // one of them has a comma
	unfit    map[ways]*misfit // the first one that, read in a way, is not of the column's type
}

// reading is what a value means in some ways.
type reading struct {
	text string
	ways ways
}

// check reads a value in every way that is left, and strikes those in which it makes no sense.
func (c *column) check(x cell, line int64) error {
	if c.ways == c.ways.first() || x.form <= jsonNull || x.form >= exact || c.clear(x.text) {
		return c.accept(x)
	}
	var fit ways
	var readings []reading
	var failed error
	for left := c.ways; left != 0; left &^= left.first() {
		text, err := c.plainText(x, left.first())
		if err != nil {
			failed = err
			continue
		}
		fit |= left.first()
		at := slices.IndexFunc(readings, func(r reading) bool { return r.text == text })
		if at < 0 {
			at, readings = len(readings), append(readings, reading{text: text})
		}
		readings[at].ways |= left.first()
	}
	switch len(readings) {
	case 0:
		return failed
	case 1:
		if _, err := c.finish(readings[0].text); err != nil {
			return err
		}
	default:
		c.question(x.text, line, readings)
	}
	c.proven = c.proven || c.ways != c.ways&fit
	c.ways &= fit
	return nil
}

// accept checks a value that reads alike in all ways. Of texts and of times as numbers, which are
// most of what is imported, it does not make the parameter.
func (c *column) accept(x cell) error {
	switch {
	case c.members != nil: // a SET does not accept every text
	case c.kind == value.Text && c.length == 0 && (x.form == quoted || x.form == jsonString):
		return nil
	case c.kind == value.Text && c.length == 0 && x.form == typed && c.null == nil &&
		!nullWord(x.text):
		return nil
	case waysOf(c.kind)&dayFirst != 0 && (x.form == typed || x.form == exact) && digits(x.text) &&
		c.null == nil:
		_, err := stampOf(c.kind, x.text)
		return err
	}
	_, err := c.read(x, c.ways.first())
	return err
}

// clear reports whether a value reads alike in all ways, which is quick to see for most.
func (c *column) clear(text string) bool {
	switch {
	case c.kind == value.Bool:
		return false
	case c.ways&pointDecimals != 0:
		return !strings.ContainsAny(text, ".,")
	}
	return yearLeads(text) || isStamp(text)
}

// question notes a value that has several readings.
func (c *column) question(text string, line int64, readings []reading) {
	if c.text == "" && strings.TrimSpace(text) != "" {
		c.line, c.text, c.readings = line, text, readings
	}
	c.comma = c.comma || strings.Contains(text, ",")
	for _, r := range readings {
		_, err := c.finish(r.text)
		if err == nil || c.unfit[r.ways.first()] != nil {
			continue
		}
		if c.unfit == nil {
			c.unfit = make(map[ways]*misfit)
		}
		for left := r.ways; left != 0; left &^= left.first() {
			c.unfit[left.first()] = &misfit{"line", line, c.name, text, err}
		}
	}
}

// settle chooses the way in which the column is read, where its values leave more than one.
// clear are the ways of other columns, and separator is that of the file.
func (c *column) settle(separator byte, clear ways) error {
	flag := "--dates dmy, mdy or ymd"
	if c.ways&(pointDecimals|commaDecimals) != 0 {
		flag = "--decimal point or comma"
	}
	guide := waysOf(c.kind) & clear
	switch {
	case c.text == "" || c.ways == c.ways.first():
		c.ways = c.ways.first()
	case guide == guide.first() && c.ways&guide != 0:
		c.ways, c.guided = guide, true // one program wrote them all
	case c.ways&pointDecimals != 0 && separator == ',' && !c.comma:
		c.ways = pointDecimals // who separates by commas does not write decimals with them
	default:
		return fault.New(fault.TypeMismatch,
			"line %d, column %s: %q can be read as %s or %s, and the other values don't show "+
				"which; use %s",
			c.line, c.name, c.text, c.readings[0].text, c.readings[1].text, flag)
	}
	if m := c.unfit[c.ways]; m != nil {
		if c.kind == value.Bool {
			return fault.New(fault.TypeMismatch, "%v", m)
		}
		return fault.New(fault.TypeMismatch,
			"%v in the format of the column's other values; fix it, or use %s", m, flag)
	}
	return nil
}

// meaning returns the value that was in doubt as it is read now.
func (c *column) meaning() string {
	for _, r := range c.readings {
		if r.ways&c.ways != 0 {
			return r.text
		}
	}
	return c.text
}
