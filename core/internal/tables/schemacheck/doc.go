// Package schemacheck finds problems in a schema, for warnings: stored SQL that no longer binds,
// and foreign keys that get around grants. It has no state.
package schemacheck
