// The parts of Node that the adapter uses. The package does not install @types/node; see src/testing/node.d.ts.
declare module "node:process" {
  export function exit(): never;
  export const stdin: object;
  export const stdout: { write(text: string): void };
}

declare module "node:readline" {
  export function createInterface(options: { input: object }): AsyncIterable<string>;
}
