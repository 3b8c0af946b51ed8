"""Checks the table of current models against the providers' Python SDKs.

Usage: check.py PAGE FOLDER_WITH_SDKS

The SDKs are parsed, not imported, so they need none of their dependencies.
"""

import ast
import re
import sys
from collections.abc import Callable
from pathlib import Path

# The models that an SDK knows, each with its note if it is deprecated, and otherwise "".
Models = dict[str, str]


class UnreadableError(Exception):
    """An SDK no longer has its models or notes in the expected form."""


def listed_names(path: Path) -> list[str]:
    """Returns the strings of a file's Literal types."""
    names = [
        item.value
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Subscript) and ast.unparse(node.value) == "Literal"
        for item in ast.walk(node.slice)
        if isinstance(item, ast.Constant) and isinstance(item.value, str)
    ]
    if not names:
        raise UnreadableError(f"{path} lists no models")
    return names


def openai_file(path: Path) -> Models:
    """Reads a type whose docstring has notes of the form `- "name", "name": reason`."""
    models = dict.fromkeys(listed_names(path), "")
    for node in ast.parse(path.read_text()).body:
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            for item in str(node.value.value).split("\n- "):
                names, _, note = " ".join(item.split()).partition('": ')
                for name in re.findall(r'"([^"]+)"', names + '"'):
                    if not note:
                        raise UnreadableError(f"{path} has a note of an unknown form: {item}")
                    models[name] = note
    return models


def openai_models(sdks: Path) -> Models:
    path = sdks / "openai/types/shared/chat_model.py"
    chat = openai_file(path)
    if not any("shutdown date" in note for note in chat.values()):
        raise UnreadableError(f"{path} has no shutdown dates")
    return chat | openai_file(sdks / "openai/types/embedding_model.py")


def anthropic_models(sdks: Path) -> Models:
    models = dict.fromkeys(listed_names(sdks / "anthropic/types/model.py"), "")
    path = sdks / "anthropic/_data/deprecated_models.py"
    for node in ast.parse(path.read_text()).body:
        match node:
            case ast.AnnAssign(target=ast.Name(id="DEPRECATED_MODELS"), value=ast.Dict() as value):
                dates: dict[str, str] = ast.literal_eval(value)
                return models | {name: f"End of life: {date}" for name, date in dates.items()}
    raise UnreadableError(f"{path} has no DEPRECATED_MODELS")


def google_models(sdks: Path) -> Models:
    """Google has no dates. It describes each model in a comment, and removes retired ones."""
    path = sdks / "google/genai/_gaos/types/interactions/model.py"
    models = dict.fromkeys(listed_names(path), "")
    comments = re.findall(r'((?:^ *#.*\n)+) *"([^"]+)",', path.read_text(), re.MULTILINE)
    if not comments:
        raise UnreadableError(f"{path} describes no models")
    for comment, name in comments:
        if re.search(r"deprecat|shut.?down|retire|discontinu", comment, re.IGNORECASE):
            models[name] = " ".join(comment.replace("#", "").split())
    return models


READERS: dict[str, Callable[[Path], Models]] = {
    "OpenAI": openai_models,
    "Anthropic": anthropic_models,
    "Google": google_models,
}


def find_problem(provider: str, name: str, sdks: Path) -> str:
    """Returns what is wrong with a model and what to do about it, or ""."""
    if provider not in READERS:
        return f"add a reader for the SDK of {provider} to {__file__}"
    try:
        note = READERS[provider](sdks).get(name, f"The SDK of {provider} doesn't list it.")
    except (OSError, SyntaxError, ValueError, UnreadableError) as error:
        return f"can't read the SDK of {provider}: {error}; adapt {__file__} to it"
    return note and f"{note} Choose a current model, and run: make rename-model FROM={name} TO=..."


def main(page: Path, sdks: Path) -> int:
    section = page.read_text().partition("\n## Current models\n")[2].partition("\n## ")[0]
    rows = [line.split("|") for line in section.splitlines() if line.startswith("|")][2:]
    if not rows:
        print(f'FAIL {page} has no table under "Current models"')
        return 1
    print("SDKs:", *sorted(path.stem for path in sdks.glob("*.dist-info")))
    failed = False
    for row in rows:
        name = row[3].strip(" `")
        problem = find_problem(row[1].strip(), name, sdks)
        print(f"FAIL {name}: {problem}" if problem else f"ok   {name}")
        failed = failed or bool(problem)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), Path(sys.argv[2])))
