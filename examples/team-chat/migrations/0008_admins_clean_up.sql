-- A room's rows and files count against its creator's quota, so its admins can delete all of them.
-- AUTHOR still keeps writers from deleting the rows of others.
CREATE OR REPLACE POLICY own_reaction ON chat.reactions FOR INSERT, UPDATE CHECK (who = CURRENT_USER());
CREATE OR REPLACE POLICY own_receipt ON chat.receipts FOR INSERT, UPDATE CHECK (who = CURRENT_USER());
CREATE OR REPLACE POLICY own_presence ON chat.presence FOR INSERT, UPDATE CHECK (who = CURRENT_USER());
GRANT DELETE ON chat.user_files TO admin;
