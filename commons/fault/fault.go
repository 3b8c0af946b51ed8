// Package fault defines the error type that all KalamDB modules return. An [Error] has
// a [Code] from a fixed list, a message that says what is wrong and what to do, and an
// optional cause.
//
// Test for a code with [Is] or [CodeOf], not by matching the message:
//
//	if fault.Is(err, fault.DuplicateKey) { ... }
//
// A package may use plain errors internally, but an error that leaves a module is an
// *Error, so HTTP, WebSocket and library callers all see the same codes. The package
// has no state and does no I/O.
package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Error is an error with a code. The zero value is not useful; use [New] or [Wrap]. An
// Error must not be modified once it has been returned; use [Error.At] to set Statement
// and Position on a copy.
type Error struct {
	Code    Code
	Message string // what is wrong and what to do about it; sent to clients
	Err     error  // the cause, for logs and errors.Is; never sent to clients

	// RetryAfter is how long to wait before retrying, or 0 if unknown.
	RetryAfter time.Duration

	Statement int // 1-based index of the statement in the request, or 0 if unknown
	Position  int // 1-based byte offset in the request's whole SQL text, or 0 if unknown

	mysql        MySQLNumber // see WithMySQL; 0 for the code's default
	mysqlMessage string      // see WithMySQLMessage
	template     *template   // see Template; a pointer keeps Error comparable
}

type template struct {
	format string
	args   []any
}

// New returns an Error with a formatted message.
func New(code Code, format string, args ...any) *Error {
	return &Error{
		Code: code, Message: fmt.Sprintf(format, args...),
		template: &template{format, slices.Clone(args)},
	}
}

// Wrap returns an Error with a formatted message and err as its cause. If err is or
// wraps an *Error, the result has that error's code instead of code, and that error's
// message is appended to the new one.
func Wrap(code Code, err error, format string, args ...any) *Error {
	e := New(code, format, args...)
	e.Err = err
	if inner, ok := errors.AsType[*Error](err); ok {
		e.Code, e.Message, e.mysql = inner.Code, e.Message+": "+inner.Message, inner.mysql
	}
	return e
}

// Template returns the format and the arguments that were passed to [New] or [Wrap]. Their types
// show which parts of the message are ids. The caller must not modify the arguments.
func (e *Error) Template() (format string, args []any) {
	if e.template == nil {
		return "", nil
	}
	return e.template.format, e.template.args
}

// Error returns the code, message and cause on one line.
func (e *Error) Error() string {
	s := string(e.Code) + ": " + e.Message
	var inner *Error
	if e.Err != nil && !errors.As(e.Err, &inner) {
		if cause := e.Err.Error(); cause != "" {
			s += ": " + cause
		}
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// At returns a copy of e with Statement and Position set. An argument of 0 leaves its
// field unchanged.
func (e *Error) At(statement, position int) *Error {
	c := *e
	if statement > 0 {
		c.Statement = statement
	}
	if position > 0 {
		c.Position = position
	}
	return &c
}

// From converts err to an *Error. If err is or wraps an *Error, From returns that
// error. Otherwise err becomes the cause of a new one, whose code is [Cancelled] for
// [context.Canceled], [StatementTimeout] for [context.DeadlineExceeded], and [Internal]
// for anything else. From(nil) returns nil.
func From(err error) *Error {
	if err == nil {
		return nil
	}
	var e *Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.Is(err, context.DeadlineExceeded):
		return &Error{
			Code: StatementTimeout, Message: "the statement exceeded its timeout", Err: err,
		}
	case errors.Is(err, context.Canceled):
		return &Error{Code: Cancelled, Message: "the request was cancelled", Err: err}
	}
	return &Error{
		Code: Internal, Message: "internal error; the server's log has the details", Err: err,
	}
}

// CodeOf returns the code of From(err), or "" if err is nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	return From(err).Code
}

// Is reports whether err has the given code, as determined by [CodeOf].
func Is(err error, code Code) bool { return CodeOf(err) == code }
