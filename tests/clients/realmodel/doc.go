// Package realmodel tests embedding columns with all-MiniLM-L6-v2, which serve.py downloads and
// serves. Run it with make real-model.
package realmodel
