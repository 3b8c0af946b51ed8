"""Streams an agent's answers into chats that the Vercel AI SDK's `useChat` shows.

`stream_answer` is the twin of the TypeScript client's `streamAnswer`. The `run_` functions import
their framework when they are first used.
"""

from kalamdb.ai._answer import Answer, AsyncAnswer, stream_answer
from kalamdb.ai._generator import Call, Generate
from kalamdb.ai._langgraph import run_langgraph
from kalamdb.ai._openai_agents import run_openai_agent
from kalamdb.ai._options import AnswerOptions
from kalamdb.ai._pydantic_ai import run_pydantic_ai
from kalamdb.ai._reducer import Chunk, Message

__all__ = [
    "Answer",
    "AnswerOptions",
    "AsyncAnswer",
    "Call",
    "Chunk",
    "Generate",
    "Message",
    "run_langgraph",
    "run_openai_agent",
    "run_pydantic_ai",
    "stream_answer",
]
