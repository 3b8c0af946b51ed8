// Package realmodel tests the assistant template and embedding columns with llama.cpp, Ollama and
// two small models. Run it with make real-model, which downloads them.
package realmodel
