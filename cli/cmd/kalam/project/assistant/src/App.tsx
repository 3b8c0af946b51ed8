import { useAuth } from "@kalamdb/client/react";
import { useEffect, useState } from "react";
import { Chat } from "./Chat";
import { call } from "./db";
import { Notes } from "./Notes";
import { Sidebar } from "./Sidebar";
import { Problem } from "./ui/Problem";

export function App() {
  const { user, loading, signInAsGuest } = useAuth();
  const [error, setError] = useState<Error>();
  useEffect(() => {
    setError(undefined);
    if (user) call("app.open_wallet", []).execute().catch(setError);
    else if (!loading) signInAsGuest().catch(setError);
  }, [loading, user, signInAsGuest]);

  if (!user || error) return <Problem error={error} />;
  return (
    <div className="app" key={user.id}>
      <Sidebar />
      <Chat />
      <Notes />
    </div>
  );
}
