"""What the chapters' cells import from `minikafka.lab`: real servers, diagrams and playgrounds."""
