// Package principal defines the special callers and their credentials: visitors, generated user ids
// and invitation tokens. It has no state.
package principal
