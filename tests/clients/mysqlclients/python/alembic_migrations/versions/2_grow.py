import sqlalchemy as sa
from alembic import op

revision = "2"
down_revision = "1"


def upgrade() -> None:
    op.rename_table("message", "messages")
    op.alter_column(
        "messages", "text", new_column_name="body", existing_type=sa.Text, nullable=False
    )
    op.alter_column("chats", "title", type_=sa.String(200), existing_nullable=False)
    op.add_column("messages", sa.Column("tokens", sa.Integer, server_default="0", nullable=False))
    op.create_check_constraint("messages_tokens", "messages", "tokens >= 0")
    op.add_column("messages", sa.Column("reply_to", sa.BigInteger))
    op.create_foreign_key(
        "messages_reply", "messages", "messages", ["reply_to"], ["id"], ondelete="SET NULL"
    )


def downgrade() -> None:
    op.drop_constraint("messages_reply", "messages", type_="foreignkey")
    op.drop_column("messages", "reply_to")
    op.drop_constraint("messages_tokens", "messages", type_="check")
    op.drop_column("messages", "tokens")
    op.alter_column("chats", "title", type_=sa.String(100), existing_nullable=False)
    op.alter_column("messages", "body", new_column_name="text", existing_type=sa.Text)
    op.rename_table("messages", "message")
