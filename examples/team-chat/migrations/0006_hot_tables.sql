-- A flush leaves a room's newest messages on the server's disk. The first screen reads all of these
-- tables, whose rows are little more than their keys, so they stay there whole.
ALTER TABLE chat.reactions SET (FLUSH_POLICY = 'none');
ALTER TABLE chat.receipts SET (FLUSH_POLICY = 'none');
ALTER TABLE chat.read_marks SET (FLUSH_POLICY = 'none');
