// Replaces the AI SDK with version 6 in the modules that this process imports later.
// Static imports are resolved before this runs, so use import().
import { registerHooks } from "node:module";

const aliases = new Map([["ai", "ai-6"], ["ai/test", "ai-6/test"], ["@ai-sdk/react", "@ai-sdk/react-3"]]);

registerHooks({
  resolve(specifier, context, nextResolve) {
    const isDependency = context.parentURL?.includes("/node_modules/");
    return nextResolve(isDependency ? specifier : aliases.get(specifier) ?? specifier, context);
  },
});
