// Package syntax turns the text of a query or a write into a syntax tree.
//
// [Scan] runs for every statement. It tokenizes the text, extracts the literals, and
// computes the shape, which is the key of the plan cache. [Parse] runs only when no plan is
// cached for the shape. The tree refers to literals and parameters by index, and to the text
// by token position, so it is valid for every statement of that shape.
//
// The grammar is that of Vitess's parser, and no other package imports it. This package knows
// nothing about tables, types or functions.
package syntax
