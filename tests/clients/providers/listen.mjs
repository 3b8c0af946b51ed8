import { createServer } from "node:http";

/** Listens on a loopback port until the test ends. Set `handler`; while `down` is set, connections are cut. */
export async function listen(t) {
  const state = { url: "", handler: undefined, down: false };
  const server = createServer((request, response) =>
    state.down ? request.socket.destroy() : state.handler(request, response));
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  state.url = `http://127.0.0.1:${server.address().port}`;
  return state;
}
