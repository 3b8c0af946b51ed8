// In a browser, the app has no files or notifications of its own.
export function clearDevice() {}
