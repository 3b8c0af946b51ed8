/**
 * How many milliseconds a test or a test's page waits for something that normally takes seconds at
 * most. It equals Patience in internal/testkit/timelimit; a test there checks that.
 */
export const patience = 180_000;
