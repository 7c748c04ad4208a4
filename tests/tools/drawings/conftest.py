import pytest

from tests.conftest import a_browser

browser = pytest.fixture(a_browser, scope="module", name="browser")
