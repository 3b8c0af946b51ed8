// Package wiring carries services from the engine to the code that runs statements. It has no
// behaviour and no goroutines.
//
// A field of an exported Parts struct must be kept forever, so a feature adds its services here
// instead. The engine sets them in the file of their subject, before it opens the statements. A
// program that assembles the parts itself leaves them zero, which must turn the feature off.
package wiring

import "github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"

// Services has a field for each subject.
type Services struct {
	Accounts Accounts
}

// Accounts has the services for sign-up and sign-in.
type Accounts struct {
	// Signup keeps verified addresses unique.
	Signup *signup.Service
	// OnSignIn is the setting auth.on_sign_in.
	OnSignIn string
}
