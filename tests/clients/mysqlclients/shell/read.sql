SHOW FULL TABLES;
SELECT * FROM chats WHERE title = 'FIRST';
SELECT * FROM messages ORDER BY id;
SELECT * FROM samples ORDER BY id;
SELECT * FROM chat_sizes ORDER BY title;
DESCRIBE messages;
DESCRIBE samples;
SELECT constraint_name, referenced_table_name, delete_rule FROM information_schema.referential_constraints
  WHERE constraint_schema = DATABASE() ORDER BY 1;
