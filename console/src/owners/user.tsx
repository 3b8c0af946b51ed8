import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { asError } from "../lib/errors";
import { groupOrder } from "../lib/group-names";
import { runToEnd, type Progress } from "../lib/jobs";
import { select, useLoad } from "../lib/load";
import { href } from "../lib/router";
import { session } from "../lib/session";
import { literal } from "../lib/sqltext";
import { ActionButton, ActionDialog } from "../ui/action";
import { Badge, Button, Code, SelectField, Switch, TextField, Time } from "../ui/controls";
import { Dialog, openDialog } from "../ui/dialog";
import { Await, Card, Empty, Facts, PageHeader } from "../ui/layout";
import { List, listLimit } from "../ui/list";
import { GroupLabel } from "../ui/owner-name";
import { Sessions } from "./activity";
import { DataActions, Files, TimelineLink, Usage } from "./data";
import { EraseDialog } from "./erase";
import { PushSubscriptions } from "./push";

export interface Account {
  id: string;
  role: string;
  email: string | null;
  email_verified?: boolean;
  email_unproven?: boolean;
  created_at?: string | null;
  deleted_at?: string | null;
  guest?: boolean;
  suspended?: boolean;
  totp?: boolean;
  /** Names separated by commas. */
  providers?: string | null;
}

interface Membership {
  id: string;
  name: string | null;
  role: string;
  since: string;
}

const roles = ["user", "service", "dba", "monitor"];

export function AccountBadges({ account }: { account: Account }): JSX.Element {
  return (
    <span class="badges">
      <Badge text={account.deleted_at ? "dropped" : account.role} />
      {account.guest && <Badge text="guest" />}
      {account.suspended && <Badge text="suspended" />}
    </span>
  );
}

export function providersOf(account: Account): string | undefined {
  return account.providers?.replaceAll(",", ", ");
}

/** Reports whether the server refuses to act for the user, as it does after an erasure. */
async function isGone(id: string, signal: AbortSignal): Promise<boolean> {
  // The lists on the page report any other error.
  return select("SELECT 1", [], { as: id, signal }).then(() => false, (error) => asError(error).code === "USER_NOT_FOUND");
}

export function UserPage({ id }: { id: string }): JSX.Element {
  const { user } = session();
  const isDba = user.role === "dba";
  const owner = { kind: "user", id } as const;
  const accounts = useLoad<Account[]>(async (signal) => (isDba
    ? select<Account>("SELECT * FROM system.users WHERE id = $1", [id], { signal }) : user.id === id ? [user] : []), []);
  const memberships = useLoad((signal) => select<Membership>(
    "SELECT g.id, g.name, m.role, m.since FROM system.group_members m JOIN system.groups g ON g.id = m.group_id " +
    `WHERE m.user_id = $1 ORDER BY ${groupOrder} LIMIT ${listLimit}`, [id], { as: id, signal }), []);
  const gone = useLoad((signal) => isGone(id, signal), []).data;
  const account = accounts.data?.[0];
  const hasData = gone === false && !account?.deleted_at && account?.role !== "monitor" && (user.role !== "user" || id === user.id);
  return (
    <div class="page">
      <PageHeader title={id} parent={{ label: "Users", href: href(["owners", "users"]) }}
        detail={account && <AccountBadges account={account} />}>
        {hasData && <TimelineLink owner={owner} />}
        {hasData && <DataActions owner={owner} />}
        {gone !== undefined && (isDba ? id !== user.id : id === user.id) &&
          <Button icon="trash" onClick={() => openDialog(<EraseDialog id={id} countable={hasData} />)}>Erase</Button>}
      </PageHeader>
      <div class="page-body">
        <Card title="Account" actions={isDba && account && <AccountActions account={account} />}>
          <Await loaded={accounts}>{() => (account ? (
            <Facts facts={[
              ["Role", account.role],
              ["Email", account.email ? `${account.email}${addressState(account)}` : "none"],
              ["Second factor", account.totp ? "on" : "off"],
              ["Providers", providersOf(account)],
              ["Created", account.created_at && <Time exact value={account.created_at} />],
              ["Dropped", account.deleted_at && <Time exact value={account.deleted_at} />],
            ]} />
          ) : <Empty title={gone ? "This user was erased or dropped"
            : isDba ? "This user has no account" : "Only a dba can see this account"} />)}</Await>
        </Card>
        {accounts.data && hasData && (
          <>
            <Card title="Groups">
              <List label="Groups" loaded={memberships} empty="Not a member of any group" columns={[
                ["Group", (group) => <a href={href(["owners", "groups", group.id])}><GroupLabel id={group.id} name={group.name} /></a>, "wide"],
                ["Role", ({ role }) => <Badge text={role} />],
                ["Joined", ({ since }) => <Time value={since} />],
                ["Actions", (group) => (
                  <a class="button small" href={href(["tables"], { kind: "group", id: group.id, member: id })}>Open rows</a>
                ), "actions"],
              ]} />
            </Card>
            <Usage owner={owner} />
            <Files owner={owner} />
            {(isDba || id === user.id) && <PushSubscriptions user={id} />}
          </>
        )}
        {(isDba || id === user.id) && <Sessions user={id} />}
      </div>
    </div>
  );
}

function AccountActions({ account }: { account: Account }): JSX.Element {
  const { id } = account;
  const isOther = id !== session().user.id;
  if (account.deleted_at) {
    return <ActionButton small label="Restore" title={`Restore ${id}`} sql={`RESTORE USER ${literal(id)}`}
      note="This brings back the account and all of its data." />;
  }
  return (
    <>
      <Button kind="small" onClick={() => openDialog(<ChangeUserDialog account={account} />)}>Change</Button>
      {account.totp && isOther && <ActionButton small label="Drop TOTP" title={`Drop the second factor of ${id}`}
        sql={`ALTER USER ${literal(id)} DROP TOTP`}
        warning={`${id} can then sign in without a code. First make sure that the request really comes from them.`} />}
      {account.suspended
        ? <ActionButton small label="Unlock" title={`Unlock ${id}`} sql={`ALTER USER ${literal(id)} ACCOUNT UNLOCK`}
          note={`${id} can sign in again.`} />
        : isOther && id !== "root" && <ActionButton small label="Suspend" title={`Suspend ${id}`}
          sql={`ALTER USER ${literal(id)} ACCOUNT LOCK`}
          warning={`This ends the logins of ${id}, and refuses new ones until you unlock the account. Their rows stay.`} />}
      {isOther && <ActionButton small label="Drop" title={`Drop ${id}`} sql={`DROP USER ${literal(id)}`}
        warning={`This ends the logins of ${id} and hides all of their rows. You can restore the account until ` +
          "retention.dropped_users has passed; then the rows are deleted."} />}
    </>
  );
}

/** Runs a statement about an account. The password is its parameter, so the SQL never shows it. */
async function runWithSecret(sql: string, password: string | undefined, progress: Progress): Promise<string | JSX.Element> {
  const { message, rows: [row] } = await runToEnd(sql, progress, password === undefined ? [] : [password]);
  const key = row?.["api_key"];
  if (typeof key !== "string") return message;
  return (
    <Dialog title="The API key">
      <p>Copy it now. The server stores only its hash, and can't show it again.</p>
      <Code copy label="API key" text={key} />
    </Dialog>
  );
}

function addressState(account: Account): string {
  if (account.email_unproven) return " (verified, but not proven)";
  return account.email_verified ? " (verified)" : "";
}

function emailClause(email: string, verified: boolean): string {
  return `EMAIL ${literal(email.trim())}${verified && email.trim() ? " VERIFIED" : ""}`;
}

/** Lets a dba vouch for an address. */
function VerifiedSwitch(props: { checked: boolean; onChange(checked: boolean): void }): JSX.Element | null {
  return session().user.role !== "dba" ? null : (
    <>
      <Switch label="The address is verified" {...props} />
      <p class="hint">The owner of a verified address can open this account with a mailed code or a provider.</p>
    </>
  );
}

export function NewUserDialog(): JSX.Element {
  const isDba = session().user.role === "dba";
  const [id, setId] = useState("");
  const [role, setRole] = useState("user");
  const [email, setEmail] = useState("");
  const [verified, setVerified] = useState(false);
  const [login, setLogin] = useState("PASSWORD $1");
  const [password, setPassword] = useState("");
  const hasPassword = login === "PASSWORD $1";
  const sql = !id.trim() ? undefined
    : `CREATE USER ${literal(id.trim())} WITH ${login} ROLE ${role}${email.trim() && ` ${emailClause(email, verified)}`}`;
  return (
    <ActionDialog title="New user" verb="Create" sql={sql} disabled={hasPassword && !password}
      run={(progress) => runWithSecret(sql!, hasPassword ? password : undefined, progress)}>
      <TextField label="User id" value={id} onChange={setId} />
      <TextField label="Email" hint="optional" value={email} onChange={setEmail} />
      {email.trim() && <VerifiedSwitch checked={verified} onChange={setVerified} />}
      {isDba && (
        <div class="field-row">
          <SelectField label="Role" options={roles} value={role} onChange={setRole} />
          <SelectField label="Signs in with" options={[["PASSWORD $1", "a password"], ["API KEY", "an API key"]]} value={login}
            onChange={setLogin} />
        </div>
      )}
      {hasPassword && <TextField password label="Password" autocomplete="new-password" value={password} onChange={setPassword} />}
    </ActionDialog>
  );
}

function ChangeUserDialog({ account }: { account: Account }): JSX.Element {
  const [what, setWhat] = useState("Password");
  const [role, setRole] = useState(account.role);
  const [email, setEmail] = useState(account.email ?? "");
  const [verified, setVerified] = useState(false);
  const [password, setPassword] = useState("");
  const changes: Record<string, string> = {
    Password: "PASSWORD $1", Role: `ROLE ${role}`, Email: emailClause(email, verified), "API key": "API KEY",
  };
  const sql = `ALTER USER ${literal(account.id)} SET ${changes[what]}`;
  return (
    <ActionDialog title={`Change ${account.id}`} verb="Change" sql={sql} disabled={what === "Password" && !password}
      run={(progress) => runWithSecret(sql, what === "Password" ? password : undefined, progress)}>
      <SelectField label="What to change" options={Object.keys(changes)} value={what} onChange={setWhat} />
      {what === "Password" &&
        <TextField password label="New password" autocomplete="new-password" value={password} onChange={setPassword} />}
      {what === "Role" && <SelectField label="New role" options={roles} value={role} onChange={setRole} />}
      {what === "Email" ? <TextField label="New email" value={email} onChange={setEmail} />
        : <p class="hint">This ends all logins of {account.id}.</p>}
      {what === "Email" && email.trim() && <VerifiedSwitch checked={verified} onChange={setVerified} />}
    </ActionDialog>
  );
}
