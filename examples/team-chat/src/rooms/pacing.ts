// How often a member reports reading and typing, given the number of people who have the room open.

const smallRoom = 4;

/**
 * Everybody reads each message, and everybody receives each receipt. The interval grows with the
 * room, so that a large room writes about two receipts a second, whatever its size.
 */
export const readingInterval = (people: number) => Math.max(0, people - smallRoom) * 500;

/** Only few people type at a time, and a late indicator is useless. */
export const typingInterval = (people: number) => Math.min(readingInterval(people), 2000);
