"""The helpers that only readers' copies of earlier chapters import."""
