import sqlalchemy as sa
from alembic import op

revision = "1"
down_revision = None


def upgrade() -> None:
    op.create_table(
        "chats",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("title", sa.String(100), nullable=False),
        sa.UniqueConstraint("title", name="chats_title"),
    )
    op.create_table(
        "message",
        sa.Column("id", sa.BigInteger, primary_key=True),
        sa.Column("chat_id", sa.Integer, nullable=False),
        sa.Column("text", sa.Text),
        sa.Column("sent_at", sa.DateTime, server_default=sa.func.now(), nullable=False),
        sa.ForeignKeyConstraint(["chat_id"], ["chats.id"], "messages_chat", ondelete="CASCADE"),
        sa.Index("messages_by_chat", "chat_id", "sent_at"),
    )


def downgrade() -> None:
    op.drop_table("message")
    op.drop_table("chats")
