import { useAuth, useMutation } from "@kalamdb/client/react";
import { useState } from "react";
import logo from "../logo.svg";
import { useRoute } from "../route";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";

const samplePassword: string | undefined = import.meta.env.VITE_SAMPLE_PASSWORD;

export function SignIn() {
  const auth = useAuth();
  const { invite } = useRoute();
  const [isNew, setIsNew] = useState(Boolean(invite));
  const createProfile = useMutation("INSERT INTO profiles (id, name) VALUES (1, $1)");
  const { busy, error, run, submit } = useAction();

  const onSubmit = submit(async (field) => {
    if (!isNew) return auth.login(field("user"), field("password"));
    await auth.signup(field("user"), field("password"));
    return createProfile.mutate([field("name").trim()]);
  });

  return (
    <main className="sign-in">
      <form onSubmit={onSubmit}>
        <img src={logo} alt="" width={44} height={44} />
        <h1>{isNew ? "Create your account" : "Sign in to Team chat"}</h1>
        {invite && <p className="muted">You have been invited to a room.</p>}
        {auth.error && <p className="muted">Your login has ended. Sign in again to send any waiting messages.</p>}
        {isNew && (
          <label>
            Full name <input name="name" required pattern=".*\S.*" maxLength={50} autoComplete="name" />
          </label>
        )}
        <label>
          Username <input name="user" required autoCapitalize="none" autoComplete="username" />
        </label>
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
        <button type="button" className="link" onClick={() => setIsNew(!isNew)}>
          {isNew ? "I already have an account" : "Create an account"}
        </button>
      </form>
      {samplePassword && (
        <p className="row muted">
          Or try it as
          {["ana", "ben", "mei"].map((user) => (
            <button key={user} disabled={busy} onClick={() => run(() => auth.login(user, samplePassword))}>
              {user}
            </button>
          ))}
        </p>
      )}
    </main>
  );
}
