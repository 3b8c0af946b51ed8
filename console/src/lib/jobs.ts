import { KalamError, type Param, type QueryOptions, type Result } from "@kalamdb/client";
import { select } from "./load";
import { session } from "./session";
import { literal } from "./sqltext";

/** Reports what a long action is doing. */
export type Progress = (text: string) => void;

interface Job {
  status: string;
  progress: number | null;
  message: string | null;
  error: string | null;
}

/** Waits for a job and returns its message. A job that ends without doing its work is an error. `stop` kills it. */
export async function waitForJob(id: string, progress: Progress, stop?: AbortSignal): Promise<string> {
  let killed = false;
  let killError: unknown;
  for (let delay = 100; ; delay = Math.min(2 * delay, 1000)) {
    const [job] = await select<Job>("SELECT status, progress, message, error FROM system.jobs WHERE job_id = $1", [id]);
    if (!job) throw new KalamError("NOT_FOUND", `job ${id} is no longer listed, so its outcome is unknown`);
    if (job.status === "completed") return job.message ?? "the job has completed";
    if (["failed", "cancelled", "skipped"].includes(job.status)) {
      const reason = job.error ?? job.message;
      throw new KalamError(`JOB_${job.status.toUpperCase()}`,
        `the job ${job.status === "failed" ? "failed" : `was ${job.status}`}${reason ? `: ${reason}` : ""}`);
    }
    // KILL also fails if the job has just ended, so its error counts only if the job goes on.
    if (killError) throw killError;
    if (stop?.aborted && !killed) {
      killed = true;
      killError = await session().db.query(`KILL JOB ${literal(id)}`).then(() => undefined, (error: unknown) => error);
    }
    progress(`The job is ${job.status}${job.progress ? `, ${job.progress}%` : ""}. ${job.error ?? ""}`);
    await new Promise((resolve) => setTimeout(resolve, delay));
  }
}

/** Runs a statement. If it starts a job, waits for that and returns the job's message. */
export async function runToEnd(
  sql: string, progress: Progress, params: Param[] = [], options: QueryOptions = {},
): Promise<Result> {
  const result = await session().db.query(sql, params, options);
  const job = /^KILL/.test(sql) ? undefined : result.rows[0]?.["job_id"];
  return typeof job === "string" ? { ...result, message: await waitForJob(job, progress) } : result;
}
