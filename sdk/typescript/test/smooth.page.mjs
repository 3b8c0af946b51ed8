// Runs in the browser: useSmoothText, with a list of the texts that it has shown.
import { createElement as h, StrictMode, useLayoutEffect } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";
import { useSmoothText } from "../dist/react.js";

const root = createRoot(document.getElementById("root"));
let onShown;

function Answer({ text, streaming }) {
  const shown = useSmoothText(text, streaming);
  useLayoutEffect(() => onShown(shown), [shown]);
  return shown;
}

globalThis.reveal = (text, streaming) => new Promise((resolve) => {
  const steps = new Set();
  onShown = (shown) => {
    steps.add(shown);
    if (shown === text) resolve([...steps]);
  };
  flushSync(() => root.render(h(StrictMode, null, h(Answer, { text, streaming }))));
});
