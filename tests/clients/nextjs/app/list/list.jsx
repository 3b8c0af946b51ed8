"use client";
import { useSuspenseList } from "@kalamdb/client/react";
import { allMessages } from "../queries";

export function List({ preloaded }) {
  return <ul>{useSuspenseList(allMessages, [], { preloaded }).rows.map((row) => <li key={row.id}>{row.content}</li>)}</ul>;
}
