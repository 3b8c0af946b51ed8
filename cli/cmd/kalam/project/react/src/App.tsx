import { useAuth, useConnection } from "@kalamdb/client/react";
import { Lists } from "./Lists";
import { Problem } from "./Problem";
import { SignIn } from "./SignIn";
import { useAction } from "./useAction";

export function App() {
  const { user, loading, logout } = useAuth();
  const connection = useConnection();
  const { run, error } = useAction();
  if (loading) return null;
  if (!user) return <SignIn />;
  return (
    <div className="app" key={user.id}>
      <header>
        <b className="brand">Lists</b>
        <span role="status" className="muted">{connection.error ? "Reconnecting…" : user.id}</span>
        <button onClick={() => run(() => logout())}>Sign out</button>
        <Problem error={error} />
      </header>
      <Lists />
    </div>
  );
}
