import "@fontsource-variable/inter";
import { KalamProvider } from "@kalamdb/client/react";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App";
import { db } from "./db";
import "./schema"; // reloads the page when kalam dev has changed the schema
import "./style.css";

createRoot(document.getElementById("root")!).render(
  <StrictMode>
    <KalamProvider client={db}>
      <App />
    </KalamProvider>
  </StrictMode>,
);
