"""An agent that tests kill. It prints each step, and waits in the step that argv names."""

import operator
import sys
from typing import Annotated, TypedDict

from langgraph.graph import END, START, StateGraph

from harness import PASSWORD
from kalamdb import Client
from kalamdb.langgraph import KalamSaver


class State(TypedDict):
    steps: Annotated[list[str], operator.add]


def main(url: str, user: str, pause_at: str, start: str) -> None:
    def work(state: State) -> State:
        step = str(len(state["steps"]))
        print(step, flush=True)
        if step == pause_at:
            sys.stdin.readline()
        return {"steps": [step * 1000]}

    builder = StateGraph(State).add_node("work", work).add_edge(START, "work")
    builder.add_conditional_edges("work", lambda s: "work" if len(s["steps"]) < 6 else END)
    with Client(url, user=user, password=PASSWORD, retry_for=120) as client:
        graph = builder.compile(checkpointer=KalamSaver(client))
        first: State | None = {"steps": []} if start == "new" else None
        state = graph.invoke(first, {"configurable": {"thread_id": "t"}}, durability="sync")
    assert state["steps"] == [str(step) * 1000 for step in range(6)]


if __name__ == "__main__":
    main(*sys.argv[1:])
