import { useEffect, useState } from "preact/hooks";

/** Returns the value once it has stayed the same for a moment, as when typing pauses. */
export function useDebounced<T>(value: T): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), 200);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}
