/**
 * The labels that Docker Compose puts on its containers. The chaos tests use them to find the nodes of a Compose
 * project, and to number the containers that they add.
 */

export const PROJECT_LABEL = 'com.docker.compose.project';
export const SERVICE_LABEL = 'com.docker.compose.service';
export const NUMBER_LABEL = 'com.docker.compose.container-number';
