import { render } from "preact";
import { resumeSession } from "./lib/session";
import { App } from "./shell/app";

render(<App />, document.getElementById("app")!);
void resumeSession();
