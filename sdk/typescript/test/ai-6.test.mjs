// Runs the main tests of the chat route again with AI SDK 6, the oldest version that the client supports.
import assert from "node:assert/strict";
import "./ai-6.mjs";

assert.match(import.meta.resolve("ai"), /\/ai-6\//);
for (const name of ["ai", "ai-calls", "ai-regenerate", "ai-steps", "ai-turns"]) await import(`./${name}.test.mjs`);
