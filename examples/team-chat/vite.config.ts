import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

const data = ["data", ".kalam"].map((name) => `${import.meta.dirname}/${name}/**`);

export default defineConfig({
  plugins: [react()],
  // The client is linked from the checkout, where it has its own copies of these.
  resolve: { dedupe: ["react", "kysely"] },
  define: { BUILD_ID: JSON.stringify(Date.now().toString(36)) },
  // The development server must not hand out the database, which has root's password.
  server: { watch: { ignored: data }, fs: { deny: [...data, ".env", ".env.*"] } },
  build: {
    chunkSizeWarningLimit: 900,
    manifest: "files.json",
    rolldownOptions: {
      input: { app: "index.html", worker: "src/service-worker.ts" },
      output: { entryFileNames: ({ name }) => (name === "worker" ? "service-worker.js" : "assets/[name]-[hash].js") },
    },
  },
});
