// The editor's query as code for each client. Credentials come from the environment, never from the console.
import type { Json } from "@kalamdb/client";
import type { OwnerOptions } from "../lib/owner";

export interface Snippet {
  url: string;
  sql: string;
  params: Json[];
  options: OwnerOptions;
  live: boolean;
}

/** A JSON string is also a valid string in JavaScript, Go and Python. */
const string = (text: string): string => JSON.stringify(text);

function typescript({ url, sql, params, options, live }: Snippet): string {
  const owner = Object.entries(options).map(([name, id]: [string, string]) => `\n  ${name}: ${string(id)},`).join("");
  const text = sql.includes("\n") ? `\`${sql.replace(/[\\`]|\$\{/g, "\\$&")}\`` : string(sql);
  const values = JSON.stringify(params);
  return `import { createClient } from "@kalamdb/client";

const db = createClient({
  url: ${string(url)},
  auth: { user: process.env.KALAM_USER ?? "", password: process.env.KALAM_PASSWORD ?? "" },${owner}
});

${live ? `db.live(${text}, (rows) => console.log(rows)${params.length > 0 ? `, { params: ${values} }` : ""});`
    : `const results = await db.exec(${text}${params.length > 0 ? `, ${values}` : ""});
for (const { rows } of results) console.log(rows);`}
`;
}

function goValue(value: Json): string {
  if (value === null) return "nil";
  if (Array.isArray(value)) return `[]any{${value.map(goValue).join(", ")}}`;
  if (typeof value !== "object") return JSON.stringify(value);
  return `map[string]any{${Object.entries(value).map(([key, item]) => `${string(key)}: ${goValue(item)}`).join(", ")}}`;
}

function go({ url, sql, params, options }: Snippet): string {
  const owner = options.as ? `\n\t\tAs: ${string(options.as)},` : options.group ? `\n\t\tGroup: ${string(options.group)},` : "";
  const text = sql.includes("\n") && !/[`\r]/.test(sql) ? `\`${sql}\`` : string(sql);
  return `package main

import (
\t"context"
\t"fmt"
\t"log"
\t"os"

\t"github.com/kalamdb/kalamdb-go/cli/client"
)

func main() {
\tdb, err := client.New(client.Options{
\t\tURL:  ${string(url)},
\t\tUser: os.Getenv("KALAM_USER"), Password: os.Getenv("KALAM_PASSWORD"),${owner}
\t})
\tif err != nil {
\t\tlog.Fatal(err)
\t}
\tdefer db.Close()

\tresult, err := db.Query(context.Background(), ${[text, ...params.map(goValue)].join(", ")})
\tif err != nil {
\t\tlog.Fatal(err)
\t}
\tfor _, row := range result.Rows {
\t\tfor i := range row.Len() {
\t\t\tfmt.Print(row.Text(i), "\\t")
\t\t}
\t\tfmt.Println()
\t}
}
`;
}

function requestBody({ sql, params, options }: Snippet): Json {
  return { sql, ...(params.length > 0 && { params }), ...(options.group && { group: options.group }) };
}

function pythonValue(value: Json): string {
  if (value === null) return "None";
  if (typeof value === "boolean") return value ? "True" : "False";
  if (Array.isArray(value)) return `[${value.map(pythonValue).join(", ")}]`;
  if (typeof value !== "object") return JSON.stringify(value);
  return `{${Object.entries(value).map(([key, item]) => `${string(key)}: ${pythonValue(item)}`).join(", ")}}`;
}

function python(snippet: Snippet): string {
  const { as } = snippet.options;
  return `import os

import requests

answer = requests.post(
    ${string(`${snippet.url}/v1/api/sql`)},
    auth=(os.environ["KALAM_USER"], os.environ["KALAM_PASSWORD"]),${as ? `\n    headers={"X-USER-ID": ${string(as)}.encode()},` : ""}
    json=${pythonValue(requestBody(snippet))},
).json()
if answer["status"] != "success":
    raise RuntimeError(answer["error"]["message"])
for result in answer["results"]:
    print(result["rows"])
`;
}

function curl(snippet: Snippet): string {
  const word = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
  const { as } = snippet.options;
  return [
    `curl ${word(`${snippet.url}/v1/api/sql`)}`, '-u "$KALAM_USER:$KALAM_PASSWORD"', ...(as ? [`-H ${word(`X-USER-ID: ${as}`)}`] : []),
    "-H 'Content-Type: application/json'", `--data-raw ${word(JSON.stringify(requestBody(snippet)))}\n`,
  ].join(" \\\n  ");
}

export const snippets: Record<string, (snippet: Snippet) => string> = { TypeScript: typescript, Go: go, Python: python, curl };
