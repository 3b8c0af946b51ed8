// The messages between the page and the worker.
import type { tasks } from "./tasks";

export type Tasks = typeof tasks;
export type Task = keyof Tasks;

export type ToWorker =
  | { type: "connect"; url: string; development: boolean }
  | { type: "token"; token: string | undefined }
  | { type: "run"; id: number; task: Task; input: unknown }
  | { type: "cancel"; id: number };

export type FromWorker =
  | { type: "need token"; expired: string | undefined }
  | { type: "event"; id: number; event: unknown }
  | { type: "result"; id: number; result: unknown }
  | { type: "error"; id: number; error: { code: string; message: string; statement: number; position: number } };
