// The parts of Node that this entry uses. With @types/node, browser code could use Node's globals unnoticed.
declare module "node:process" {
  export const env: Record<string, string | undefined>;
}

declare module "node:child_process" {
  interface Handle {
    ref(): void;
    unref(): void;
  }
  interface Pipe extends Handle {
    setEncoding(encoding: "utf8"): this;
    on(event: "data", listener: (text: string) => void): void;
    destroy(): void;
  }
  interface ChildProcess extends Handle {
    stdin: Pipe;
    stdout: Pipe;
    stderr: Pipe;
    on(event: "error", listener: (error: Error) => void): void;
    on(event: "close", listener: (code: number | null) => void): void;
  }
  export function spawn(program: string, args: string[]): ChildProcess;
}
