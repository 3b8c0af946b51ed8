export function Problem({ error }: { error: Error | undefined }) {
  return error && <p role="alert">{error.message}</p>;
}
