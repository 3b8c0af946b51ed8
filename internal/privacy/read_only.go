package privacy

// This file has the text that read-only callers get in place of the values of flows' runs.
//
// A step can return a credential, such as an invitation's token, with which its reader could write.
// Later steps can pass it on in any form, and errors quote values, so searching for tokens would
// not be enough.

// HiddenFromReadOnly replaces a value or an error.
const HiddenFromReadOnly = "hidden from read-only access"
