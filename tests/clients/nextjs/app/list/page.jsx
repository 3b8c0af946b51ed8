import { preloadList } from "@kalamdb/client/queries";
import { Suspense } from "react";
import { allMessages } from "../queries";
import { requestClient } from "../request-client";
import { List } from "./list";

export default async function Page() {
  const preloaded = await preloadList(await requestClient(), allMessages, [], { pageSize: 50 });
  return <Suspense fallback="Loading"><List preloaded={preloaded} /></Suspense>;
}
