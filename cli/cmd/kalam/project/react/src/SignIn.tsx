import { useAuth } from "@kalamdb/client/react";
import { type SyntheticEvent, useState } from "react";
import { Problem } from "./Problem";
import { useRoute } from "./route";
import { useAction } from "./useAction";

export function SignIn() {
  const { login, signup } = useAuth();
  const { invite } = useRoute();
  const { run, busy, error } = useAction();
  const [isNew, setIsNew] = useState(true);

  function submit(event: SyntheticEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    run(() => (isNew ? signup : login)(String(form.get("name")).trim(), String(form.get("password"))));
  }

  return (
    <main className="sign-in">
      <form className="card" onSubmit={submit}>
        <b className="brand">Lists</b>
        <h1>{isNew ? "Create your account" : "Welcome back"}</h1>
        <p className="muted">{invite ? "You have been invited to a list." : "Shared lists that are always up to date."}</p>
        <label>Username <input name="name" required autoComplete="username" autoCapitalize="none" /></label>
        <label>
          Password
          <input name="password" type="password" required minLength={8} autoComplete={isNew ? "new-password" : "current-password"} />
        </label>
        <Problem error={error} />
        <button className="primary" disabled={busy}>{isNew ? "Sign up" : "Sign in"}</button>
        <button type="button" className="quiet" onClick={() => setIsNew(!isNew)}>
          {isNew ? "I already have an account" : "I need an account"}
        </button>
      </form>
    </main>
  );
}
