"""Lets a chapter continue without confluent-kafka or trustme, which some laptops cannot install."""

from importlib import import_module


def has_package(package: str, otherwise: str = "It is skipped.") -> bool:
    """Return whether an optional package can be imported, and print a message if it cannot.

        if has_package("confluent-kafka"):
            from confluent_kafka import Producer

    `otherwise` is appended to the message. Use it to say what the cell does without the package.
    """
    try:
        import_module(package.replace("-", "_"))
    except ImportError:
        lack = f"This cell needs {package}, which is not installed (pip install {package})."
        print(lack, otherwise)
        return False
    return True
