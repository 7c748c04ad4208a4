"""Lets a chapter continue without confluent-kafka or trustme, which some laptops cannot install."""

from importlib import import_module


def has_package(package: str, otherwise: str = "It is skipped.") -> bool:
    """Whether a package that a cell needs can be imported. If not, this tells the reader.

        if has_package("confluent-kafka"):
            from confluent_kafka import Producer

    `otherwise` ends the message, and says what the cell does without the package.
    """
    try:
        import_module(package.replace("-", "_"))
    except ImportError:
        lack = f"This cell needs {package}, which is not installed (pip install {package})."
        print(lack, otherwise)
        return False
    return True
