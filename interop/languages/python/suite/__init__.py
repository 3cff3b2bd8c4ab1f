"""The services that Restate's conformance suite calls. The suite determines their names."""

from .blocking import awakeable_holder, blocking_service, cancel_runner, kill_runner, singleton
from .failing import failing
from .interpreter import interpreter
from .nondeterministic import non_deterministic
from .objects import counter, list_object, map_object
from .proxy import proxy
from .utilities import utilities
from .workflow import workflow

SERVICES = [
    counter,
    list_object,
    map_object,
    proxy,
    failing,
    awakeable_holder,
    kill_runner,
    singleton,
    cancel_runner,
    blocking_service,
    workflow,
    non_deterministic,
    utilities,
    interpreter,
]
