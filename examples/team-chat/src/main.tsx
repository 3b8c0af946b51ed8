import "@fontsource-variable/inter";
import "./ui/base.css";
import { KalamProvider } from "@kalamdb/client/react";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App";
import { db } from "./db";
import "./ui/touch.css"; // last, because it overrides the other styles

createRoot(document.getElementById("root")!).render(
  <StrictMode>
    <KalamProvider client={db}>
      <App />
    </KalamProvider>
  </StrictMode>,
);

if (import.meta.env.PROD) void navigator.serviceWorker?.register("/service-worker.js");
