"use client";
import { useAuth } from "@kalamdb/client/react";
import { useEffect } from "react";

/** Shows who is signed in, and lets the test log in. */
export function Account() {
  const { user, login, logout } = useAuth();
  useEffect(() => void (globalThis.account = { login, logout }), [login, logout]);
  return <header>{user?.id}</header>;
}
