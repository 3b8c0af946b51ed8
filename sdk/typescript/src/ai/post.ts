// Posts a request to the chat route, without the messages that the route has. See docs/format/ai-sdk.md.
import { HttpChatTransport, isToolUIPart, type ChatTransport, type HttpChatTransportInitOptions, type UIMessage } from "ai";
import { stubPart, type ChatRequest } from "./plan.js";

/** What the chat passes to `sendMessages`. */
export type SendRequest<M extends UIMessage> = Parameters<ChatTransport<M>["sendMessages"]>[0];

/** The options of a transport that shape its requests. */
export interface PostOptions<M extends UIMessage> extends Omit<HttpChatTransportInitOptions<M>, "prepareReconnectToStreamRequest"> {
  /** Sends the whole chat with every request, for a route that reads `body.messages` itself. Defaults to false. */
  sendAllMessages?: boolean;
  /** Lets the route store attachments as files, which the page gets as links instead of data: URLs. Defaults to true. */
  fileReferences?: boolean;
}

/** Posts a request as the AI SDK does. Its stream carries the response's JSON instead of chunks. */
class Poster<M extends UIMessage> extends HttpChatTransport<M> {
  protected override processResponseStream(body: ReadableStream): ReadableStream {
    return body;
  }
}

/** Returns the body of the route's response. It shortens the request last, so that the app's callbacks get all messages. */
export function postRequest<M extends UIMessage>(options: PostOptions<M>, request: SendRequest<M>): Promise<ReadableStream> {
  const { fetch = globalThis.fetch, sendAllMessages = false, fileReferences = true } = options;
  return new Poster<M>({ ...options, async fetch(url, init) {
    const body = { ...JSON.parse(init!.body as string), ...(fileReferences && { fileReferences }) } as ChatRequest;
    const send = (messages: unknown): Promise<Response> => fetch(url, { ...init, body: JSON.stringify({ ...body, messages }) });
    // The app's prepareSendMessagesRequest may have made its own choice.
    const isWholeChat = Array.isArray(body.messages) && body.messages.length === request.messages.length &&
      body.messages.every((m: UIMessage | null, i) => m?.id === request.messages[i]!.id && Array.isArray(m.parts));
    const recent = isWholeChat && !sendAllMessages ? recentMessages(body) : undefined;
    if (recent) {
      const response = await send(recent);
      // The chat is not stored, or the route validates the messages itself.
      if (response.status !== 400 && response.status !== 422) return response;
      await response.body?.cancel();
    }
    return send(body.messages);
  } }).sendMessages(request);
}

/** Returns a stub and the messages after it, or undefined if the route needs all of them. */
function recentMessages({ messages, messageId }: ChatRequest): object[] | undefined {
  let index = messages.length - 2;
  if (messages.at(-1)?.role !== "assistant") {
    while (index >= 0 && messages[index]!.role !== "assistant") index--;
  }
  const omitted = messages.slice(0, index + 1);
  // Before the first question, there are only the page's initial messages, which are not stored yet.
  if (!omitted.some((m) => m.role === "user") || omitted.some((m) => m.id === messageId)) return undefined;
  const { id, role, parts } = messages[index]!;
  return [{ id, role, parts: [stubPart, ...parts.filter(isToolUIPart)] }, ...messages.slice(index + 1)];
}
