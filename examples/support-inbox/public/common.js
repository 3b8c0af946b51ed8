// The parts that the inbox and the widget share.
/* global KalamDB */

/** @type {(selector: string) => any} */
export const $ = (selector) => document.querySelector(selector);

/**
 * Creates an element. Strings among the children become text, never HTML.
 * @param {string} tag
 * @param {object} properties
 * @param {(Node | string)[]} children
 */
export function element(tag, properties, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
}

/** @param {{ message: string }} error */
export function report({ message }) {
  $("#problem").textContent = message;
}
addEventListener("unhandledrejection", (event) => report(event.reason));

/**
 * Returns a client that saves its login in the browser.
 * @param {string} key Separates an agent's login from a customer's.
 */
export function connect(key) {
  const tokens = JSON.parse(localStorage.getItem(key) ?? "null");
  return KalamDB.createClient({
    url: location.origin,
    namespace: "support",
    auth: tokens ? { tokens } : undefined,
    onTokens: (now) => localStorage.setItem(key, JSON.stringify(now ?? null)),
  });
}

/**
 * Runs an action with a form's fields. The form is locked meanwhile, and cleared on success.
 * @param {string} selector
 * @param {(fields: Record<string, any>) => Promise<unknown>} action
 */
export function onSubmit(selector, action) {
  const form = $(selector);
  form.onsubmit = async (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    report({ message: "" });
    const fields = Object.fromEntries(new FormData(form, event.submitter));
    if (fields.file instanceof File && fields.file.size > 2_000_000) return report({ message: "Choose a file of at most 2 MB." });
    form.inert = true;
    try {
      await action(fields);
      form.reset();
    } finally {
      form.inert = false;
      form.querySelector("input").focus();
    }
  };
}

/**
 * Shows messages, given newest first.
 * @param {{ kind: string, author: string, text: string, link?: false | (() => Promise<string>) }[]} messages
 */
export function showMessages(messages) {
  $("#messages").replaceChildren(...messages.toReversed().map(({ kind, author, text, link }) => {
    const item = element("li", { className: kind }, element("small", {}, author), element("p", {}, text));
    if (link) {
      // Links expire, so each click gets a new one.
      const onclick = async () => element("a", { href: await link(), download: "" }).click();
      item.append(element("button", { className: "plain", onclick }, "Download attachment"));
    }
    return item;
  }));
  $("#messages").lastChild?.scrollIntoView();
}
