import "@fontsource-variable/inter";
import { KalamProvider } from "@kalamdb/client/react";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App";
import { db } from "./db";
import { ReloadBanner } from "./ReloadBanner";
import "./style.css";

createRoot(document.getElementById("root")!).render(
  <StrictMode>
    <KalamProvider client={db}>
      <App />
    </KalamProvider>
  </StrictMode>,
);

// The banner has a root of its own, so that it stays if the app fails on rows of a newer schema.
createRoot(document.getElementById("banner")!).render(
  <KalamProvider client={db}>
    <ReloadBanner />
  </KalamProvider>,
);
