import type { KalamError } from "@kalamdb/client";
import { useAuth, useClient } from "@kalamdb/client/react";
import { useState } from "react";
import { href } from "../route";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";
import { AccountPage } from "./AccountPage";
import { ForgotPassword } from "./ForgotPassword";

/** Replaces the address, so that the token leaves the browser's history. */
const leave = () => location.replace(href({}));

/** The page that the server's mails link to. It verifies an address, or sets a new password. */
export function MailLink({ token }: { token: string }) {
  const db = useClient();
  const { user } = useAuth();
  const [step, setStep] = useState<"start" | "done" | "disowned" | "ask again">("start");
  const [warnings, setWarnings] = useState<string[]>([]);
  const { busy, error, run, submit } = useAction();
  const isReset = !token.startsWith("verify_");
  const code = (error as KalamError | undefined)?.code;

  const confirm = submit(async (field) => {
    const result = await (isReset ? db.resetPassword(token, field("password")) : db.verifyEmail(token));
    setWarnings(result.warnings);
    setStep("done");
    if (user && !isReset) await db.refresh(); // the saved login has the previous address
  });

  const disown = () => run(() => db.disownAccount(token).then(() => setStep("disowned")));

  if (step === "ask again") return <ForgotPassword onBack={leave} />;
  if (step === "done") {
    return (
      <AccountPage title={isReset ? "Your password is changed" : "Your address is confirmed"}>
        <p className="muted">
          {isReset ? "Sign in with it on each of your devices." : "You can use it to sign in and to reset your password."}
        </p>
        {warnings.map((warning) => (
          <Problem key={warning} error={new Error(warning)} />
        ))}
        <Problem error={error} />
        <button type="button" className="primary" disabled={busy} onClick={leave}>
          Continue
        </button>
      </AccountPage>
    );
  }

  const back = (
    <button type="button" className="link" onClick={leave}>
      Back to Team chat
    </button>
  );
  if (step === "disowned") {
    return (
      <AccountPage title="Your address is free again">
        <p className="muted">You can now create your own account with it.</p>
        {back}
      </AccountPage>
    );
  }
  if (code === "TOKEN_EXPIRED" || code === "INVALID_CREDENTIALS") {
    return (
      <AccountPage title="This link no longer works">
        <p className="muted">
          It has expired or was already used. {!isReset && "Your profile shows whether your address is confirmed."}
        </p>
        {isReset && (
          <button type="button" className="primary" onClick={() => setStep("ask again")}>
            Get a new link
          </button>
        )}
        {back}
      </AccountPage>
    );
  }
  return (
    <AccountPage title={isReset ? "Choose a new password" : "Confirm your address"} onSubmit={confirm}>
      {isReset ? (
        <label>
          New password
          <input name="password" type="password" required minLength={8} autoComplete="new-password" autoFocus />
          <small>At least 8 characters</small>
        </label>
      ) : (
        <p className="muted">Continue only if you gave this address to Team chat yourself.</p>
      )}
      <Problem error={error} />
      <button className="primary" disabled={busy}>
        {isReset ? "Change password" : "Confirm"}
      </button>
      {isReset && (
        <button type="button" className="link" disabled={busy} onClick={disown}>
          I did not create this account
        </button>
      )}
      {back}
    </AccountPage>
  );
}
