// Package expr defines typed SQL expressions and compiles them into closures. It is the only
// expression compiler: queries, writes, CHECK constraints, live filters and flow conditions
// all use it.
//
// A [Builder] creates expressions and applies MySQL's typing rules, inserting every
// conversion explicitly. A [Compiler] turns them into closures over a [Frame], which holds
// the state of one execution. Expressions and closures are immutable, so they can be shared
// by concurrent executions.
//
// # Invariants
//
//  1. An expression evaluates to NULL or to a value of exactly its Type.Kind. Closures are
//     chosen by the static type and don't check the kind again.
//  2. An expression reads columns only from registers, and literals and parameters only
//     from Frame.Args. Whatever the Builder learns from an argument's value is recorded as a
//     guard, so a cached plan is never used with arguments that it is wrong for.
//  3. Errors are sticky. A closure that fails calls [Frame.Fail] and returns NULL, and the
//     next [Frame.Tick] stops the execution. Code that hands a value to the outside must
//     check [Frame.Err] first. Returning errors instead would add a branch to every node of
//     every expression, for something that happens once per statement at most.
package expr
