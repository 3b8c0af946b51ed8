import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

export default defineConfig({
  plugins: [react()],
  build: { chunkSizeWarningLimit: 1000 },
  server: {
    // Never serve the database or .env.
    fs: { allow: ["index.html", "src", "node_modules"] },
    watch: { ignored: [`${import.meta.dirname}/.kalam/**`, `${import.meta.dirname}/data/**`] },
  },
});
