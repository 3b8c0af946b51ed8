// The frames of pages, and their empty, loading and error states.
import type { KalamError } from "@kalamdb/client";
import type { ComponentChildren, JSX } from "preact";
import { useEffect } from "preact/hooks";
import { excerpt, sentence } from "../lib/format";
import { reloadAll, type Loaded } from "../lib/load";
import { session } from "../lib/session";
import { Button } from "./controls";
import { Icon, type IconName } from "./icon";

export function PageHeader({ title, parent, detail, children }: {
  title: string; parent?: { label: string; href: string }; detail?: ComponentChildren; children?: ComponentChildren;
}): JSX.Element {
  useEffect(() => {
    document.title = `${title} · KalamDB`;
  }, [title]);
  return (
    <div class="page-header">
      {parent && <a class="parent" href={parent.href}>{parent.label}</a>}
      <h1>{title}</h1>
      {detail}
      <div class="actions">{children}</div>
    </div>
  );
}

export function Card({ title, actions, children }: {
  title: string; actions?: ComponentChildren; children: ComponentChildren;
}): JSX.Element {
  return (
    <section class="card">
      <div class="card-header"><h2>{title}</h2><div class="actions">{actions}</div></div>
      {children}
    </section>
  );
}

export function Facts({ facts }: { facts: [string, ComponentChildren][] }): JSX.Element {
  return (
    <dl class="facts">
      {facts.map(([name, value]) => value != null && value !== false && <div key={name}><dt>{name}</dt><dd>{value}</dd></div>)}
    </dl>
  );
}

export function Empty({ icon, title, children }: {
  icon?: IconName; title: string; children?: ComponentChildren;
}): JSX.Element {
  return (
    <div class={`empty ${icon ? "large" : ""}`}>
      {icon && <Icon name={icon} />}
      <strong>{title}</strong>
      {children}
    </div>
  );
}

/** Tells any role but dba that a page lists only its own `things`, so that an empty list does not mislead. */
export function OwnOnly({ things }: { things: string }): JSX.Element | null {
  return session().user.role === "dba" ? null : <Notice><p>You see only your own {things}. A dba sees everyone's.</p></Notice>;
}

export function Loading(): JSX.Element {
  return <div class="loading" role="status"><span class="spinner" />Loading…</div>;
}

export function ErrorBox({ error, onRetry, children }: {
  error: KalamError; onRetry?: () => void; children?: ComponentChildren;
}): JSX.Element {
  return (
    <div class="notice error" role="alert">
      <Icon name="alert" />
      <div>
        <p>{excerpt(sentence(error.message), 2000)} <code>{error.code}</code></p>
        {children}
      </div>
      {onRetry && <Button kind="small" onClick={onRetry}>Try again</Button>}
    </div>
  );
}

export function Notice({ tone, children }: { tone?: "warning" | "error"; children: ComponentChildren }): JSX.Element {
  return <div class={`notice ${tone ?? ""}`}><Icon name="alert" /><div>{children}</div></div>;
}

/** Shows data once it has loaded. If reloading fails, the error appears above the older data. */
export function Await<T>({ loaded: { data, error }, children }: {
  loaded: Loaded<T>; children: (data: T) => ComponentChildren;
}): JSX.Element {
  return (
    <>
      {error && <ErrorBox error={error} onRetry={reloadAll} />}
      {data !== undefined ? children(data) : !error && <Loading />}
    </>
  );
}
