-- Generated from schema.sql by kalam migrate diff.
ALTER NAMESPACE `chat` STRICT;
