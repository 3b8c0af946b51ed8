import { useAuth, useMutation } from "@kalamdb/client/react";
import { useState } from "react";
import { q } from "../db";
import { useRoute } from "../route";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";
import { AccountPage } from "./AccountPage";
import { ForgotPassword } from "./ForgotPassword";

const samplePassword: string | undefined = import.meta.env.VITE_SAMPLE_PASSWORD;

export function SignIn({ onWarning }: { onWarning: (warning: string | undefined) => void }) {
  const auth = useAuth();
  const { invite } = useRoute();
  const [isNew, setIsNew] = useState(Boolean(invite));
  const [forgot, setForgot] = useState(false);
  const createProfile = useMutation((name: string) => q.insertInto("profiles").values({ id: 1, name }));
  const { busy, error, run, submit, reset } = useAction();

  const onSubmit = submit(async (field) => {
    if (!isNew) return auth.login(field("user"), field("password"));
    const { warnings } = await auth.signup(field("user"), field("password"), field("email") || undefined);
    onWarning(warnings[0]);
    return createProfile.mutate(field("name").trim());
  });

  function show(change: () => void) {
    reset();
    change();
  }

  if (forgot) return <ForgotPassword onBack={() => setForgot(false)} />;
  const samples = samplePassword && (
    <p className="row muted">
      Or try it as
      {["ana", "ben", "mei"].map((user) => (
        <button key={user} disabled={busy} onClick={() => run(() => auth.login(user, samplePassword))}>
          {user}
        </button>
      ))}
    </p>
  );
  return (
    <AccountPage title={isNew ? "Create your account" : "Sign in to Team chat"} onSubmit={onSubmit} footer={samples}>
      {invite && <p className="muted">You have been invited to a room.</p>}
      {auth.error && <p className="muted">Your login has ended. Sign in again to send any waiting messages.</p>}
      {isNew && (
        <label>
          Full name <input name="name" required pattern=".*\S.*" maxLength={50} autoComplete="name" />
        </label>
      )}
      <label>
        {isNew ? "Username" : "Username or email address"}
        <input name="user" required autoCapitalize="none" autoComplete="username" />
      </label>
      {isNew && (
        <label>
          Email address <input name="email" type="email" autoComplete="email" />
          <small>Optional, but needed to reset a password</small>
        </label>
      )}
      <label>
        Password
        <input
          name="password"
          type="password"
          required
          minLength={8}
          autoComplete={isNew ? "new-password" : "current-password"}
        />
      </label>
      <Problem error={error} />
      <button className="primary" disabled={busy}>
        {isNew ? "Sign up" : "Sign in"}
      </button>
      <div className="row links">
        {!isNew && (
          <button type="button" className="link" onClick={() => show(() => setForgot(true))}>
            Forgot password?
          </button>
        )}
        <button type="button" className="link" onClick={() => show(() => setIsNew(!isNew))}>
          {isNew ? "I already have an account" : "Create an account"}
        </button>
      </div>
    </AccountPage>
  );
}
