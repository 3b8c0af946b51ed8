// The web version has no notifications. To add them, see db.push.enable in KalamDB's manual.
export const usePush = () => undefined;
