"use client";
import { createClient } from "@kalamdb/client";
import { KalamProvider } from "@kalamdb/client/react";

const getToken = async () => /kalam_token=([^;]+)/.exec(document.cookie)?.[1];
const db = createClient({ url: process.env.NEXT_PUBLIC_KALAM_URL, auth: { getToken } });

export function PlainProvider({ children }) {
  return <KalamProvider client={db}>{children}</KalamProvider>;
}
