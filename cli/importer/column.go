package importer

import (
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// useDefault is the value of a column that the server fills.
type useDefault struct{}

// read returns a value as a parameter of the INSERT.
func (c *column) read(x cell, way ways) (any, error) {
	switch x.form {
	case absent:
		if c.hasDefault || c.nullable {
			return useDefault{}, nil
		}
		return nil, fault.New(fault.NotNullViolation, "is missing, but the column requires a value")
	case jsonNull:
		if c.kind == value.JSON && (!c.nullable || c.jsonNull) {
			return "null", nil
		}
		return c.nothing()
	case null:
		return c.nothing()
	case binary:
		return c.bytes(x.text)
	case exact:
		return c.exact(x.text)
	case jsonString:
		if c.kind == value.JSON {
			return string(value.AppendJSONString(nil, x.text)), nil
		}
	}
	if x.form == typed && c.null != nil && x.text == *c.null {
		return c.nothing()
	}
	if c.kind == value.Text {
		switch {
		case x.form == blank && c.nullable:
			return nil, nil
		case x.form == typed && c.null == nil && nullWord(x.text):
			return nil, fault.New(fault.TypeMismatch,
				"could be text or NULL; use --null '%s' to read it as NULL, or --null '' to read "+
					"it as text", x.text)
		}
		return c.fit(x.text)
	}
	if c.kind == value.Bytes && x.text == "" && x.form != blank {
		return "", nil // empty, not NULL
	}
	isNothing := x.form == blank && (c.nullable || c.hasDefault) // even if a label is empty
	if c.kind == value.Enum && slices.Contains(c.labels, x.text) && !isNothing &&
		(x.form != typed || !nullWord(x.text)) {
		return x.text, nil // with any spaces around it
	}
	text, err := c.plainText(x, way)
	if err != nil {
		return nil, err
	}
	return c.finish(text)
}

// exact returns what a program wrote, which may be a time as a number, or a number like 1.5e3.
func (c *column) exact(text string) (_ any, err error) {
	switch family := waysOf(c.kind); {
	case family&dayFirst != 0 && isStamp(text):
		return plainStamp(c.kind, text)
	case family&dayFirst != 0 && strings.ContainsAny(text, "eE"):
		if number, err := plainNumber(text, pointDecimals); err == nil {
			return plainStamp(c.kind, number)
		}
	case family&pointDecimals != 0 && strings.ContainsAny(text, "eE"):
		text, err = plainNumber(text, pointDecimals)
	}
	if err != nil {
		return nil, err
	}
	return c.fit(text)
}

// finish returns the value of a text that plainText gave.
func (c *column) finish(text string) (any, error) {
	switch {
	case text == "":
		return c.nothing()
	case waysOf(c.kind)&dayFirst != 0:
		return text, nil // plainTime has read it as the type
	}
	return c.fit(text)
}

// nothing is what a field without a value stands for.
func (c *column) nothing() (any, error) {
	switch {
	case c.nullable:
		return nil, nil
	case c.hasDefault:
		return useDefault{}, nil
	}
	return nil, fault.New(fault.NotNullViolation, "is empty, but the column requires a value")
}

// nullWord reports whether programs write NULL like that: dumps of MySQL and PostgreSQL, and
// SQL Server's.
func nullWord(text string) bool { return text == `\N` || text == "NULL" }

// plainText returns what a person wrote as a program writes it; "" for NULL.
func (c *column) plainText(x cell, way ways) (string, error) {
	text := strings.TrimFunc(x.text, isSpace)
	if way != marks && (text == "" || x.form == typed && nullWord(text)) {
		return "", nil
	}
	switch c.kind {
	case value.Bool:
		return plainBool(text, way)
	case value.Date, value.DateTime, value.Timestamp:
		return plainTime(c.kind, text, way, c.fixed)
	case value.Time:
		return plainClock(text)
	case value.Text, value.Bytes, value.JSON, value.UUID, value.Enum, value.Embedding:
		return text, nil
	}
	if c.cutBySpreadsheet(text) {
		return "", fault.New(fault.TypeMismatch, "was probably rounded by a spreadsheet; format "+
			"the column as a number without decimals in the spreadsheet, and save the file again")
	}
	return plainNumber(text, way)
}

// longScientific matches a number of 12 digits or more in scientific notation. The groups are the
// fraction, the E and the exponent.
var longScientific = regexp.MustCompile(`^-?\d(?:[.,](\d+))?([eE])\+0?(1[1-9]|[2-9]\d)$`)

// cutBySpreadsheet reports whether a number has probably lost digits. A spreadsheet saves a long
// number as it displays it: 1.23457E+17 by default, with fewer digits if the last ones round to
// zero or the column is narrow, and with up to 15 if it is wide.
func (c *column) cutBySpreadsheet(text string) bool {
	if !strings.Contains(text, "+") {
		return false
	}
	m := longScientific.FindStringSubmatch(text)
	if m == nil {
		return false
	}
	places, upper := len(m[1]), m[2] == "E"
	if c.kind.Form() == value.FormFloat {
		return upper && places == 5 // other floats are commonly written this way
	}
	exponent, _ := strconv.Atoi(m[3]) // two digits
	// Programs write round numbers as 1e+15, with a small e.
	return places < exponent && (upper || places >= 5)
}

// fit returns a value that a program wrote as a parameter, if it is one of the column's type.
func (c *column) fit(text string) (any, error) {
	switch c.kind {
	case value.Text:
		if c.length > 0 && len(text) > c.length && utf8.RuneCountInString(text) > c.length {
			return nil, fault.New(fault.ValueOutOfRange, "is longer than %s",
				units.Count(c.length, "character"))
		}
		return text, c.checkMembers(text)
	case value.Enum:
		if !slices.Contains(c.labels, text) {
			return nil, fault.New(fault.ValueOutOfRange, "is not one of %s",
				strings.Join(c.labels, ", "))
		}
		return text, nil
	case value.Bytes:
		if digits, ok := strings.CutPrefix(text, `\x`); ok { // as PostgreSQL writes bytea
			raw, err := hex.DecodeString(digits)
			if err != nil {
				return nil, fault.New(fault.TypeMismatch, `starts with \x, but is not hexadecimal`)
			}
			return base64.StdEncoding.EncodeToString(raw), nil
		}
		if _, err := value.FromJSON(c.kind, value.AppendJSONString(nil, text)); err != nil {
			return nil, fault.New(fault.TypeMismatch,
				"is not valid base64, which a BYTES column requires")
		}
		return text, nil
	}
	v, err := c.parse(text)
	if err == nil && !c.admits(v) {
		err = fault.New(fault.ValueOutOfRange, "out of range")
	}
	if err != nil {
		return nil, c.misfit(err)
	}
	switch c.kind.Form() {
	case value.FormBool:
		return v.Bool(), nil
	case value.FormUint:
		return v.Uint(), nil
	case value.FormFloat:
		return v.Float(), nil
	case value.FormInt:
		if waysOf(c.kind)&pointDecimals != 0 {
			return v.Int(), nil
		}
	}
	return v.Text(), nil
}

func (c *column) parse(text string) (value.Value, error) {
	switch {
	case c.kind == value.Decimal:
		v, err := value.Parse(c.kind, text)
		if err != nil {
			return v, err
		}
		return value.Rescale(v, c.length, c.scale)
	case waysOf(c.kind)&pointDecimals != 0 && c.kind.Form() != value.FormFloat &&
		strings.Contains(text, "."):
		v, err := value.Parse(value.Decimal, text)
		if err != nil {
			return v, err
		}
		return value.Convert(c.kind, v)
	}
	v, err := value.Parse(c.kind, text)
	if err == nil && c.kind == value.Embedding && c.length > 0 && v.Dimensions() != c.length {
		return v, fault.New(fault.ValueOutOfRange, "wrong number of dimensions: %d", v.Dimensions())
	}
	return v, err
}

// misfit words the error of a value for a message that names the value itself.
func (c *column) misfit(err error) error {
	if fault.Is(err, fault.ValueOutOfRange) {
		return fault.New(fault.ValueOutOfRange, "is out of range for %s", c.declared)
	}
	return fault.New(fault.TypeMismatch, "is not a valid %s", c.declared)
}

// bytes returns raw bytes as a parameter.
func (c *column) bytes(raw string) (any, error) {
	switch c.kind {
	case value.Bytes:
		return []byte(raw), nil
	case value.UUID:
		if len(raw) == 16 {
			return value.NewString(value.UUID, raw).Text(), nil
		}
	}
	if !utf8.ValidString(raw) {
		return nil, fault.New(fault.TypeMismatch,
			"is binary data, which only a BYTES column can store")
	}
	return c.fit(raw)
}
