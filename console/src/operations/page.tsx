import type { JSX } from "preact";
import { session } from "../lib/session";
import { Tabs } from "../ui/controls";
import { PageHeader } from "../ui/layout";
import { Backups } from "./backups";
import { Cluster } from "./cluster";
import { Costs } from "./costs";
import { Overview } from "./overview";
import { Strangers } from "./strangers";
import { Jobs, Statements } from "./work";

const views = [
  { id: "overview", label: "Overview", roles: ["dba", "monitor"], view: Overview },
  { id: "costs", label: "Costs", roles: ["dba"], view: Costs },
  { id: "strangers", label: "Strangers", roles: ["dba"], view: Strangers },
  { id: "statements", label: "Statements", roles: ["dba", "service", "user"], view: Statements },
  { id: "jobs", label: "Jobs", roles: ["dba", "service", "user"], view: Jobs },
  { id: "backups", label: "Backups", roles: ["dba"], view: Backups },
  { id: "cluster", label: "Nodes and shards", roles: ["dba", "monitor"], view: Cluster },
];

export function OperationsPage({ path: [tab] }: { path: string[] }): JSX.Element {
  const allowed = views.filter(({ roles }) => roles.includes(session().user.role));
  const { id, label, view: View } = allowed.find((view) => view.id === tab) ?? allowed[0]!;
  return (
    <div class="page">
      <PageHeader title="Operations">
        <Tabs label="Operations" base={["operations"]} current={id} tabs={allowed.map((view) => [view.id, view.label])} />
      </PageHeader>
      <div class="page-body" tabIndex={0} role="group" aria-label={label}><View /></div>
    </div>
  );
}
